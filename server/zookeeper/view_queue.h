// Runs the background reads of four-letter commands one at a time. The commands need no login, so
// they must not take the read executors from other clients. On the main event loop.
#pragma once

#include <deque>
#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "base/executor.h"
#include "server/stages/node.h"

namespace conclave::server::zookeeper {

class ViewQueue : public std::enable_shared_from_this<ViewQueue> {
 public:
  // Takes a view of the store, and returns the task that reads it. It is called when the read's
  // turn has come, because a waiting view would outlive an engine that a snapshot replaces.
  using Prepare = std::function<Task()>;
  using Done = std::function<void(const absl::Status&)>;

  explicit ViewQueue(Node* node) : node_(*node) {}

  // Runs the task of `prepare` on another thread, then calls `done`. Fails at once with
  // ErrTooManyRequests if too many reads wait.
  void Run(Prepare prepare, Done done);

 private:
  struct Job {
    Prepare prepare;
    Done done;
  };

  void StartFirst();

  Node& node_;
  std::deque<Job> jobs_;  // the first one is running
};

}  // namespace conclave::server::zookeeper
