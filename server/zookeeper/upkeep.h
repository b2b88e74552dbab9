// The periodic work for the tree. A member with the listener enables it. Any leader then deletes
// expired containers and TTL nodes, and compacts the history, which ZooKeeper's clients never do.
// Nothing runs in a cluster without the tree and the listener.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "server/zookeeper/context.h"

namespace conclave::server::zookeeper {

class Upkeep {
 public:
  explicit Upkeep(const Context* context);
  ~Upkeep() { *alive_ = false; }
  Upkeep(const Upkeep&) = delete;
  Upkeep& operator=(const Upkeep&) = delete;

  // Starts reaping and compacting, unless they have started.
  void OnTreeEnabled();
  // Returns why the tree is not enabled yet.
  const absl::Status& why_disabled() const { return why_disabled_; }

 private:
  struct Sample {
    Instant at;
    int64_t revision = 0;
  };

  // Returns `callback` wrapped so that it does nothing once this object is gone.
  template <typename Callback>
  auto WhileAlive(Callback callback);
  void RunAfter(Duration delay, void (Upkeep::*step)());
  bool Leads() const { return context_.node->leading() && !context_.node->fenced(); }

  void TryToEnable();
  void OnEnableResult(const absl::Status& status);
  void StartReaping();
  void ReapFrom(std::string cursor);
  void Compact();

  const Context& context_;
  absl::Status why_disabled_;
  Instant warn_at_ = kNever;
  bool started_ = false;
  std::deque<Sample> samples_;
  Instant last_compaction_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server::zookeeper
