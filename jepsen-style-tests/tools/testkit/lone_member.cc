#include "jepsen-style-tests/tools/testkit/lone_member.h"

#include <string>
#include <utility>
#include <vector>

#include "kvstore/errors.h"
#include "raft/base/check.h"
#include "raft/base/text.h"
#include "server/auth/cheap_hash.h"
#include "server/auth/simple_tokens.h"
#include "server/stages/recovery.h"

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

template <typename T>
T Must(absl::StatusOr<T> result) {
  CHECK_MSG(result.ok(), MessageOf(result.status()));
  return *std::move(result);
}

}  // namespace

void LoneMember::NoPeers::CallPeer(raft::NodeId, server::PeerMethod, std::string, Duration,
                                   Answer answer) {
  answer(kv::ErrNoLeader());
}

LoneMember::LoneMember(Executor* lane, Clock* clock, absl::AnyInvocable<void()> ready)
    : ready_(std::move(ready)), engine_home_(kv::NewMemoryHome(&engine_disk_)) {
  const raft::WalOptions log{.directory = kLogDirectory,
                             .cluster_id = kClusterId,
                             .member = kSelf,
                             .segment_bytes = kSegmentBytes,
                             .reserve_bytes = kSegmentBytes};
  raft::Configuration alone;
  alone.voters = {kSelf};
  const absl::Status created = raft::Wal::Create(disk_, log, alone);
  CHECK_MSG(created.ok(), MessageOf(created));
  auto opened = Must(raft::Wal::Open(disk_, log, lane));
  wal_ = std::move(opened.wal);
  std::string note;
  engine_ = Must(server::OpenEngine(*engine_home_, opened.contents, kSelf, &note));
  store_ = Must(kv::Store::Open(engine_.get(), {}, Members()));
  auto recovered = Must(server::Recover(std::move(opened.contents), *store_, kSelf));

  // All that could wait for a disk runs on the lane, too.
  const server::NodeParts parts{.lane = lane,
                                .background = lane,
                                .reads = {lane},
                                .reads_beside = lane,
                                .disk_reads = {lane},
                                .clock = clock,
                                .wal = wal_.get(),
                                .transport = &peers_,
                                .peers = &peers_,
                                .engine_home = engine_home_.get(),
                                .engine = &engine_,
                                .store = store_.get()};
  server::NodeOptions options;
  options.cluster_id = kClusterId;
  options.core.id = kSelf;
  options.name = "fake";
  options.client_urls = {"http://fake:2379"};
  options.log_watchdog.directory = kLogDirectory;
  node_ = std::make_unique<server::Node>(options, parts, std::move(recovered.core), /*seed=*/1);
  member_ = std::make_unique<server::Member>(
      server::MemberParts{.node = node_.get(), .peers = &peers_, .options = &options_},
      server::MemberKeeperOptions{},
      server::AuthenticationParts{
          .tokens = std::make_unique<server::SimpleTokens>(Seconds(300), clock),
          .password_hash = std::make_unique<server::CheapHash>(),
          .background = lane,
          .draw_token_prefix = [] { return server::NewTokenPrefix(); }});
  node_->SetObserver(this);
  node_->Start();
}

LoneMember::~LoneMember() { node_->SetObserver(nullptr); }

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
  node_->Propose(
      kv::CommandKind::kLeaseRevoke, request.SerializeAsString(),
      [done = std::move(done)](const kv::ApplyResult& result) mutable { done(result.status); });
}

}  // namespace conclave::testing
