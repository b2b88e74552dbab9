// The network of a member that may not lead, because its state is known to be wrong
// (integrity.md): it votes and replicates like every other, for its log is sound, but it asks
// nobody for votes, is no target of a transfer and claims no priority. Stands between the raft
// stage and the real transport; passes everything on while the member is not fenced. On the raft
// lane.
#pragma once

#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "raft/transport/transport.h"

namespace conclave::server {

class FencedTransport : public raft::Transport {
 public:
  // `transport` must outlive this. `fenced` is asked for every batch.
  FencedTransport(raft::Transport* transport, absl::AnyInvocable<bool() const> fenced);

  // Makes a member that may still campaign claim no priority, so that no leader hands over to it.
  void WithholdPriority(bool withholds) { withholds_priority_ = withholds; }

  void SetReceiver(Receiver receiver) override;
  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override { transport_->Refuse(peer, why); }

 private:
  raft::Transport* const transport_;
  const absl::AnyInvocable<bool() const> fenced_;
  bool withholds_priority_ = false;
};

}  // namespace conclave::server
