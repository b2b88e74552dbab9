#include "server/api/test_api.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "kvstore/errors.h"
#include "server/auth/cheap_hash.h"
#include "server/auth/simple_tokens.h"

namespace conclave::server {

namespace {

bool IsNodeMethod(PeerMethod method) {
  return method == PeerMethod::kSnapshotChunk || method == PeerMethod::kEncodedSnapshotChunk ||
         method == PeerMethod::kCompareChain || method == PeerMethod::kDiskReport;
}

}  // namespace

void TestPeerCalls::SetHandler(PeerMethod method, Handler handler) {
  if (IsNodeMethod(method)) return network_->SetHandler(method, std::move(handler));
  handlers_[method] = std::move(handler);
}

void TestPeerCalls::CallPeer(raft::NodeId peer, PeerMethod method, std::string request,
                             Duration timeout, Answer answer) {
  if (IsNodeMethod(method)) {
    return network_->CallPeer(peer, method, std::move(request), timeout, std::move(answer));
  }
  if (method != PeerMethod::kStatus) ++asked_;  // a member without a leader asks by itself
  if (!failure_.ok()) return answer(failure_);
  const size_t index = api_->cluster_.IndexOf(peer);
  if (index == api_->members_.size()) return answer(absl::UnavailableError("never started"));
  const bool is_cut = method == PeerMethod::kStatus && !network_->ConnectedSince(peer) &&
                      !status_links_.contains(peer);
  if (is_cut || !api_->cluster_.up(index)) return answer(kv::ErrNoLeader());
  Executor* lane = api_->cluster_.node(index).lane();
  lane->RunAt(lane->Now() + Milliseconds(1), [api = api_, lane, index, method,
                                              request = std::move(request),
                                              answer = std::move(answer)]() mutable {
    if (!api->cluster_.up(index)) return answer(kv::ErrNoLeader());
    api->member(index).peers().handlers_.at(method)(
        request, [lane, answer = std::move(answer)](absl::StatusOr<std::string> response) mutable {
          lane->RunAt(lane->Now() + Milliseconds(1),
                      [answer = std::move(answer), response = std::move(response)]() mutable {
                        answer(std::move(response));
                      });
        });
  });
}

std::optional<Instant> TestPeerCalls::ConnectedSince(raft::NodeId peer) const {
  const size_t index = api_->cluster_.IndexOf(peer);
  if (cut_off_ || index == api_->cluster_.size() || !api_->cluster_.up(index)) return std::nullopt;
  return Instant();
}

TestPeerCalls::Received TestPeerCalls::Ask(PeerMethod method, std::string_view request) {
  auto received = std::make_shared<std::optional<absl::StatusOr<std::string>>>();
  handlers_.at(method)(request, [received](absl::StatusOr<std::string> answer) {
    CHECK(!received->has_value());
    *received = std::move(answer);
  });
  return received;
}

TestApiMember::TestApiMember(TestApi* api, MemberOptions options, const Executors& executors,
                             Clock* clock, TestMember& machine)
    : peers_(api, machine.peers.get()) {
  options.authentication = {
      .tokens = std::make_unique<SimpleTokens>(Seconds(300), clock),
      .password_hash = std::make_unique<CheapHash>(),
      .background = executors.main,
      .draw_token_prefix = [n = 0]() mutable { return "token" + std::to_string(++n); },
      .certificates_name_users = true};
  options.observer = this;
  options.ask_to_reconnect = [this](ClientRedirect::Reason reason) {
    ++(reason == ClientRedirect::Reason::kLeasesAtRisk ? lease_redirects_ : redirects_);
  };
  member_ = Member::Open(std::move(options), executors, clock, machine.storage.get(),
                         machine.transport.get(), &peers_);
}

TestCluster::NodeFactory TestApi::MemberFactory(const ApiOptions& api,
                                                const MemberKeeperOptions& membership,
                                                const zookeeper::Options& zookeeper) {
  return [this, api, membership, zookeeper](const NodeOptions& node, const Executors& executors,
                                            Clock* clock, TestMember& machine) {
    const auto& member = members_.emplace_back(std::make_shared<TestApiMember>(
        this,
        MemberOptions{.node = node, .api = api, .membership = membership, .zookeeper = zookeeper},
        executors, clock, machine));
    return std::shared_ptr<Node>(member, &member->node());
  };
}

TestApi::TestApi(size_t members, const ApiOptions& options, const MemberKeeperOptions& membership,
                 const NodeOptions& nodes, const zookeeper::Options& zookeeper)
    : cluster_(members, /*seed=*/1, nodes, /*background=*/{},
               MemberFactory(options, membership, zookeeper)) {
  CHECK(cluster_.RunUntilLeader());
  Run(Seconds(1));  // the members publish themselves
}

void TestApi::Stop(size_t member) {
  members_[member].reset();
  cluster_.Stop(member);
}

TestApi::~TestApi() {
  for (const std::shared_ptr<FakeCall>& call : calls_) call->Close();
  members_.clear();
}

std::shared_ptr<FakeCall> TestApi::Start(size_t member, std::string_view path,
                                         std::string_view request, Metadata metadata) {
  auto call = FakeCall::Start(members_[member]->methods(), path, request, std::move(metadata));
  calls_.push_back(call);
  return call;
}

void TestApi::RunUntilOver(FakeCall& call) {
  for (int step = 0; step < 10'000 && !call.status().has_value(); ++step) Run(Milliseconds(1));
  CHECK(call.status().has_value());
  call.Close();
}

int64_t TestApi::Put(const std::string& key, const std::string& value, int64_t lease) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  request.set_lease(lease);
  return Ask<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", request)
      .value()
      .header()
      .revision();
}

void TestApi::PutMany(int count, size_t bytes) {
  const int batch = std::clamp(static_cast<int>(8'000 / (bytes + 40)), 1, 100);
  for (int first = 0; first < count; first += batch) {
    etcdserverpb::TxnRequest request;
    for (int i = first; i < std::min(count, first + batch); ++i) {
      etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
      put.set_key(std::to_string(100'000 + i));
      put.set_value(std::string(bytes, static_cast<char>('a' + i % 26)));
    }
    CHECK(Ask<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", request).ok());
  }
}

int64_t TestApi::Compact(int64_t revision) {
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  return Ask<etcdserverpb::CompactionResponse>("/etcdserverpb.KV/Compact", request)
      .value()
      .header()
      .revision();
}

void TestApi::Grant(int64_t id, int64_t ttl_seconds) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(ttl_seconds);
  CHECK(StatusOf("/etcdserverpb.Lease/LeaseGrant", request).ok());
}

void ExpectHeader(TestApi& api, const etcdserverpb::ResponseHeader& header, int64_t revision,
                  size_t member) {
  const Node& node = api.cluster().node(member);
  EXPECT_EQ(header.cluster_id(), node.options().cluster_id);
  EXPECT_EQ(header.member_id(), node.id().value());
  EXPECT_EQ(header.raft_term(), node.core().Status().term.value());
  EXPECT_EQ(header.revision(), revision);
}

}  // namespace conclave::server
