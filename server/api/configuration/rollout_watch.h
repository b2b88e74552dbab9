// Watches keys on this member for the rollouts that it runs. It checks no permissions. On the main
// event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/documents/store/controller.h"
#include "kvstore/watch/watch_hub.h"
#include "server/stages/node.h"

namespace conclave::server {

class RolloutWatch final : public config::ControllerHost::EventFeed,
                           public config::ControllerHost::ChangeAlert,
                           private kv::WatchSink {
 public:
  // Watches `keys` under `key_prefix` after `revision`. With `changed` it only sets that signal.
  // Without it, Next returns the events, and `keys` must be one range.
  RolloutWatch(Node* node, const std::string& key_prefix, const std::vector<Keys>& keys,
               int64_t revision, core::Signal* changed = nullptr);

  // OutOfRange: the next revision is compacted.
  Co<absl::StatusOr<Changes>> Next() override;
  bool over() const override { return over_; }
  int64_t newest() const override { return newest_; }

 private:
  void Send(kv::WatchMessage message) override;
  bool Writable() const override;
  void Abort() override;

  Node* const node_;
  const size_t prefix_bytes_;
  core::Signal received_;
  core::Signal* const changed_;
  int64_t newest_;
  bool over_ = false;
  std::string events_;    // a serialized WatchResponse that Next has not returned yet
  bool partial_ = false;  // more events of its last revision may follow
  std::unique_ptr<kv::WatchStream> stream_;  // last, because it calls this object
};

}  // namespace conclave::server
