#include "server/membership/startup/rollback_guard.h"

#include <utility>
#include <variant>

namespace conclave::server {

void RollbackGuard::Watch(const raft::Core* core, Task rolled_back) {
  core_ = core;
  rolled_back_ = std::move(rolled_back);
}

void RollbackGuard::SetReceiver(Receiver receiver) {
  if (receiver.received) {
    receiver.received =
        [this, pass = std::move(receiver.received)](std::vector<raft::Message>& messages) mutable {
          for (const raft::Message& message : messages) Inspect(message);
          if (!isolated_) pass(messages);
        };
  }
  network_->SetReceiver(std::move(receiver));
}

void RollbackGuard::Send(std::vector<raft::Message> messages) {
  if (!isolated_) network_->Send(std::move(messages));
}

// A leader limits a heartbeat's commit index to the entries that the receiver has acknowledged. An
// incomplete log is known to be damaged, and the leader repairs it.
void RollbackGuard::Inspect(const raft::Message& message) {
  const auto* const heartbeat = std::get_if<raft::Heartbeat>(&message.body);
  if (isolated_ || heartbeat == nullptr || message.term < core_->term()) return;
  const bool lost = heartbeat->commit > core_->last_index() && !core_->Status().incomplete;
  if (!std::exchange(suspected_, lost) || !lost) return;
  Isolate();
  rolled_back_();
}

}  // namespace conclave::server
