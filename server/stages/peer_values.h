// Fetches copies of values from the other members, for an engine whose own are corrupt. The caller
// waits, as it would for the disk. The engine shares ownership, because it outlives the node.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "kvstore/engine/read_repair.h"
#include "raft/transport/peer_calls.h"

namespace conclave::server {

struct StoreCondition {
  bool corrupt = false;
  bool can_send_snapshot = false;
};

// Returns the condition in a response to kValues, or the call's error. A peer of an earlier release
// counts as healthy.
absl::StatusOr<StoreCondition> ConditionIn(const absl::StatusOr<std::string>& response);

class PeerValues : public kv::RepairSource, public std::enable_shared_from_this<PeerValues> {
 public:
  struct Cluster {
    std::vector<raft::NodeId> peers = {};
    std::vector<raft::NodeId> voters = {};  // among them; only a voter can come to send a snapshot
    bool log_is_whole = false;              // this member's log still begins at entry 1
  };

  // ---- On the main event loop, which also runs `log`. ----

  PeerValues(Executor* main, PeerCalls* calls, std::function<void(std::string_view)> log);
  void SetCluster(Cluster cluster);
  // Stops using the constructor's arguments. All later fetches fail.
  void Detach();
  // Returns true while the main event loop itself waits for a peer.
  bool main_waits() const { return main_waits_; }

  // ---- Any thread. ----

  bool Fetch(std::span<const kv::ValueId> ids, Accept accept) override;
  bool CanRebuild() override;
  bool OnlyRestartRepairs() override;
  void Log(std::string line) override;

 private:
  Cluster cluster() const;
  // Runs `task` on the main event loop, or drops it after Detach.
  void Post(Task task);
  // Pauses before disconnected peers are asked again. Returns false if this thread must not wait.
  bool AwaitReconnects();
  absl::StatusOr<std::string> Call(raft::NodeId peer, const std::string& request, Duration timeout);

  Executor* const main_;
  PeerCalls* const calls_;
  const std::function<void(std::string_view)> log_;
  bool main_waits_ = false;

  mutable std::mutex mutex_;  // guards all below; only the main event loop changes them
  bool detached_ = false;
  std::condition_variable on_detach_;
  Cluster cluster_;
};

}  // namespace conclave::server
