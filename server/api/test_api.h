// The services of every member of a TestCluster, for the tests of this folder: clients are
// FakeCalls, questions between members go straight to the other's LeaseKeeper, and time moves when
// told. Tests only.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/check.h"
#include "kvstore/proto/rpc.pb.h"
#include "raft/transport/peer_calls.h"
#include "server/api/common/service.h"
#include "server/api/member.h"
#include "server/rpc/fake_call.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {

class TestApi;

// The questions of one member to the others. Each takes a millisecond each way. The node's own
// questions go over the cluster's network instead.
class TestPeerCalls : public PeerCalls {
 public:
  TestPeerCalls(TestApi* api, PeerCalls* network) : api_(api), network_(network) {}
  void SetHandler(PeerMethod method, Handler handler) override;
  // For ever, if the peer runs and nobody is cut off.
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;

  // Plays another member's question to this one; nullopt until it is answered.
  using Received = std::shared_ptr<std::optional<absl::StatusOr<std::string>>>;
  Received Ask(PeerMethod method, std::string_view request);

  // While set, every question fails with it, as over a connection that is not there.
  void set_failure(const absl::Status& failure) { failure_ = failure; }
  // While set, nobody can be asked at all.
  void set_cut_off(bool cut_off) { cut_off_ = cut_off; }
  // Lets calls for the status reach `peer` even if the cluster's link to it is cut.
  void KeepStatusLink(raft::NodeId peer) { status_links_.insert(peer); }
  size_t asked() const { return asked_; }

 private:
  TestApi* const api_;
  PeerCalls* const network_;
  std::map<PeerMethod, Handler> handlers_;
  absl::Status failure_;
  std::set<raft::NodeId> status_links_;
  bool cut_off_ = false;
  size_t asked_ = 0;
};

// What server/server.h makes around a node, without sockets.
class TestApiMember : private NodeObserver {
 public:
  TestApiMember(TestApi* api, MemberOptions options, const Executors& executors, Clock* clock,
                TestMember& machine);

  Node& node() { return member_->node(); }
  const ApiContext& context() const { return member_->context(); }
  const DispatchTable& methods() const { return member_->methods(); }
  TestPeerCalls& peers() { return peers_; }
  LeaseKeeper& leases() { return member_->leases(); }
  ReplyBudget& reply_budget() { return member_->reply_budget(); }
  zookeeper::Service& zookeeper() { return member_->zookeeper(); }
  bool removed() const { return removed_; }
  // Returns how often the member has asked its clients to reconnect.
  int redirects() const { return redirects_; }
  int lease_redirects() const { return lease_redirects_; }

 private:
  void OnRemoved() override { removed_ = true; }

  TestPeerCalls peers_;
  std::unique_ptr<Member> member_;
  bool removed_ = false;
  int redirects_ = 0;
  int lease_redirects_ = 0;
};

class TestApi {
 public:
  using Metadata = std::map<std::string, std::string, std::less<>>;

  // Has a leader that every member knows.
  explicit TestApi(size_t members = 1, const ApiOptions& options = {},
                   const MemberKeeperOptions& membership = {}, const NodeOptions& nodes = {},
                   const zookeeper::Options& zookeeper = {});
  ~TestApi();

  // Starts a further member, which must have been added; returns its index.
  size_t Join(raft::NodeId id) { return cluster_.Join(id); }
  // Ends the member for good.
  void Stop(size_t member);

  TestCluster& cluster() { return cluster_; }
  TestApiMember& member(size_t index) { return *members_[index]; }
  size_t leader() const { return cluster_.leader(); }
  // A member that does not lead.
  size_t follower() const { return (cluster_.leader() + 1) % cluster_.size(); }
  void Run(Duration duration) { cluster_.Run(duration); }

  // Begins a call; for streams `request` stays empty.
  std::shared_ptr<FakeCall> Start(size_t member, std::string_view path,
                                  std::string_view request = {}, Metadata metadata = {});
  // A whole unary call: runs until it is over, 10 s at most, and returns its response.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Ask(std::string_view path, const Request& request, size_t member = 0,
                               Metadata metadata = {}) {
    const std::shared_ptr<FakeCall> call =
        Start(member, path, request.SerializeAsString(), std::move(metadata));
    RunUntilOver(*call);
    if (!call->status()->ok()) return *call->status();
    const std::vector<Response> sent = call->TakeSent<Response>();
    CHECK(sent.size() == 1);
    return sent[0];
  }
  // The outcome alone.
  template <typename Request>
  absl::Status StatusOf(std::string_view path, const Request& request, size_t member = 0,
                        Metadata metadata = {}) {
    const std::shared_ptr<FakeCall> call =
        Start(member, path, request.SerializeAsString(), std::move(metadata));
    RunUntilOver(*call);
    return *call->status();
  }

  // The most used requests, through member 0; they must succeed. Each returns the header's
  // revision.
  int64_t Put(const std::string& key, const std::string& value, int64_t lease = 0);
  // `count` keys with values of `bytes` each, named in their order, in transactions that are not
  // too large.
  void PutMany(int count, size_t bytes);
  int64_t Compact(int64_t revision);
  void Grant(int64_t id, int64_t ttl_seconds);

 private:
  friend class TestPeerCalls;

  TestCluster::NodeFactory MemberFactory(const ApiOptions& api,
                                         const MemberKeeperOptions& membership,
                                         const zookeeper::Options& zookeeper);
  void RunUntilOver(FakeCall& call);

  std::vector<std::shared_ptr<TestApiMember>> members_;  // filled by the cluster, which shares them
  TestCluster cluster_;
  std::vector<std::shared_ptr<FakeCall>> calls_;  // closed at the end, as a transport does
};

// Of a header as the reference wants it everywhere (etcd-v3-wire.md section 5): who answered, in
// which term, at which revision.
void ExpectHeader(TestApi& api, const etcdserverpb::ResponseHeader& header, int64_t revision,
                  size_t member = 0);

}  // namespace conclave::server
