#include "jepsen-style-tests/tools/testkit/lone_member.h"

#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "server/auth/cheap_hash.h"
#include "server/auth/simple_tokens.h"

namespace conclave::testing {
namespace {

constexpr raft::NodeId kSelf(1);
constexpr uint64_t kClusterId = 1;
constexpr char kLogDirectory[] = "wal";
constexpr size_t kSegmentBytes = 256 << 10;  // a disk in memory is zeroed by hand

std::vector<etcdserverpb::Member> Members() {
  std::vector<etcdserverpb::Member> members(1);
  members[0].set_id(kSelf.value());
  members[0].add_peerurls("http://fake:2380");
  return members;
}

}  // namespace

void LoneMember::NoPeers::CallPeer(raft::NodeId, server::PeerMethod, std::string, Duration,
                                   Answer answer) {
  answer(kv::ErrNoLeader());
}

LoneMember::LoneMember(Executor* lane, Clock* clock, absl::AnyInvocable<void()> ready)
    : ready_(std::move(ready)) {
  const raft::WalOptions log{.directory = kLogDirectory,
                             .cluster_id = kClusterId,
                             .member = kSelf,
                             .segment_bytes = kSegmentBytes,
                             .reserve_bytes = kSegmentBytes};
  raft::Configuration alone;
  alone.voters = {kSelf};
  absl::Status status = raft::Wal::Create(disk_, log, alone);
  if (status.ok()) {
    status = storage_.Open({.wal = log, .initial_members = Members()}, &disk_,
                           kv::NewMemoryHome(&engine_disk_), lane);
  }
  CHECK_MSG(status.ok(), MessageOf(status));

  server::NodeOptions options;
  options.cluster_id = kClusterId;
  options.core.id = kSelf;
  options.name = "fake";
  options.client_urls = {"http://fake:2379"};
  options.log_watchdog.directory = kLogDirectory;
  options.seed = 1;
  member_ = server::Member::Open(
      {.node = options,
       .authentication = {.tokens = std::make_unique<server::SimpleTokens>(Seconds(300), clock),
                          .password_hash = std::make_unique<server::CheapHash>(),
                          .background = lane,
                          .draw_token_prefix = [] { return server::NewTokenPrefix(); }},
       .observer = this},
      server::Executors::AllOn(lane), clock, &storage_, &peers_, &peers_);
  member_->node().Start();
}

void LoneMember::OnPublished() {
  published_ = true;
  TellReady();
}

void LoneMember::OnMayServe() {
  may_serve_ = true;
  TellReady();
}

void LoneMember::TellReady() {
  if (published_ && may_serve_ && ready_) std::exchange(ready_, nullptr)();
}

void LoneMember::EndLease(int64_t lease, absl::AnyInvocable<void(const absl::Status&)> done) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease);
  member_->node().Propose(
      kv::CommandKind::kLeaseRevoke, request.SerializeAsString(),
      [done = std::move(done)](const kv::ApplyResult& result) mutable { done(result.status); });
}

}  // namespace conclave::testing
