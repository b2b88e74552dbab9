// A cluster of one member in memory: the real services, store, log and consensus, as the server
// puts them together, on a lane of the caller's. It loses nothing and needs no time to answer. On
// the lane.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/memory_file_system.h"
#include "kvstore/engine/memory_home.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"
#include "server/api/common/service.h"
#include "server/api/member.h"
#include "server/rpc/dispatch.h"
#include "server/stages/node.h"

namespace conclave::testing {

class LoneMember : private server::NodeObserver {
 public:
  // `ready` runs once clients can be served. Destroy the member after its calls, and run none of
  // its tasks afterwards.
  LoneMember(Executor* lane, Clock* clock, absl::AnyInvocable<void()> ready);
  LoneMember(const LoneMember&) = delete;
  LoneMember& operator=(const LoneMember&) = delete;

  const server::DispatchTable& methods() const { return member_->methods(); }
  // As if its time were over.
  void EndLease(int64_t lease, absl::AnyInvocable<void(const absl::Status&)> done);

 private:
  // Nobody is there to talk to.
  class NoPeers : public raft::Transport, public server::PeerCalls {
   public:
    void SetReceiver(Receiver) override {}
    void Send(std::vector<raft::Message>) override {}
    void Refuse(raft::NodeId, std::string_view) override {}
    void SetHandler(server::PeerMethod, Handler) override {}
    std::optional<Instant> ConnectedSince(raft::NodeId) const override { return std::nullopt; }
    void CallPeer(raft::NodeId peer, server::PeerMethod method, std::string request,
                  Duration timeout, Answer answer) override;
  };

  void OnPublished() override;
  void OnMayServe() override;

  void TellReady();

  absl::AnyInvocable<void()> ready_;
  bool published_ = false;
  bool may_serve_ = false;
  NoPeers peers_;
  MemoryFileSystem disk_;
  kv::MemoryHomeDisk engine_disk_;
  server::MemberStorage storage_;
  std::unique_ptr<server::Member> member_;
};

}  // namespace conclave::testing
