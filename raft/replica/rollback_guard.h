// Detects that a member runs on an older copy of its disk, and cuts it off from Raft. The core
// alone would exit the process without a record (raft/core/lost_entries.h), so the guard sits
// between the core and the network. On the main event loop.
#pragma once

#include <string_view>
#include <vector>

#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/transport/transport.h"

namespace conclave::server {

class RollbackGuard : public raft::Transport {
 public:
  // `network` must outlive the guard.
  explicit RollbackGuard(raft::Transport* network) : network_(network) {}

  // Compares the leader's heartbeats with the log of `core`. Calls `rolled_back` once, when two in
  // a row report acknowledged entries that the log lacks. Call it before any message arrives.
  void Watch(const raft::Core* core, Task rolled_back);
  // Drops all Raft messages from now on, as after a rollback.
  void Isolate() { isolated_ = true; }

  void SetReceiver(Receiver receiver) override;
  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override { network_->Refuse(peer, why); }

 private:
  void Inspect(const raft::Message& message);

  raft::Transport* const network_;
  const raft::Core* core_ = nullptr;
  Task rolled_back_;
  bool suspected_ = false;
  bool isolated_ = false;
};

}  // namespace conclave::server
