#include "server/api/common/client_redirect.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kvstore/errors.h"
#include "kvstore/proto/lock.pb.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using etcdserverpb::WatchResponse;
using Stream = std::shared_ptr<FakeCall>;

constexpr int64_t kHolderLease = 0x1f;
constexpr int64_t kWaiterLease = 0x2f;
constexpr char kKeepAlive[] = "/etcdserverpb.Lease/LeaseKeepAlive";

TestApi::Metadata GoClient() { return {{"client-api-version", "3.7"}}; }

// Returns true if the call has ended with an error after which the Go client resumes a watch.
bool EndedResumably(const Stream& call) {
  const absl::Status status = call->status().value_or(absl::OkStatus());
  return absl::IsUnavailable(status) && status != kv::ErrNoLeader();
}

// A follower with one call of each kind that must move when it is cut off.
class ClientRedirectTest : public testing::Test {
 protected:
  explicit ClientRedirectTest(size_t members = 3) : api_(members) {
    api_.Grant(kHolderLease, 600);
    api_.Grant(kWaiterLease, 600);
    api_.Put("lock/1f", "", kHolderLease);
    v3lockpb::LockRequest lock;
    lock.set_name("lock");
    lock.set_lease(kWaiterLease);
    movable_ = {Watch("config", GoClient()), Watch("lock/1f"),
                api_.Start(member_, "/v3lockpb.Lock/Lock", lock.SerializeAsString())};
    keepalive_ = api_.Start(member_, kKeepAlive);
    api_.Run(Seconds(20));
  }

  Stream Watch(const std::string& key, const TestApi::Metadata& metadata = {},
               int64_t start_revision = 0) {
    Stream stream = api_.Start(member_, "/etcdserverpb.Watch/Watch", {}, metadata);
    stream->peer().uses_leases = true;
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_start_revision(start_revision);
    stream->ReceiveMessage(request);
    return stream;
  }
  void RunUntilLeaderless() {
    const Node& node = api_.cluster().node(member_);
    for (int step = 0; step < 1000 && node.role().leader != raft::kNoNode; ++step) {
      api_.Run(Milliseconds(10));
    }
    ASSERT_EQ(node.role().leader, raft::kNoNode);
  }
  void Isolate() {
    api_.cluster().Isolate(member_);
    RunUntilLeaderless();
  }
  void ExpectLeftAlone() {
    EXPECT_EQ(redirects(), 0);
    for (const Stream& call : movable_) EXPECT_TRUE(call->open()) << *call->status();
  }
  void ExpectRedirected() {
    EXPECT_GT(redirects(), 0);
    EXPECT_TRUE(EndedResumably(keepalive_));
    for (size_t i = 0; i < movable_.size(); ++i) EXPECT_TRUE(EndedResumably(movable_[i])) << i;
  }
  int redirects() { return api_.member(member_).redirects(); }

  TestApi api_;
  const size_t member_ = api_.follower();
  std::vector<Stream> movable_;
  Stream keepalive_;
};

TEST_F(ClientRedirectTest, ActsSoonIfAPeerHasALeader) {
  api_.cluster().Cut(member_, api_.leader());
  RunUntilLeaderless();
  api_.Run(Seconds(2));
  ExpectLeftAlone();
  api_.Run(Seconds(1));
  ExpectRedirected();
}

TEST_F(ClientRedirectTest, ActsLaterIfAMajorityIsSilent) {
  Isolate();
  api_.Run(Milliseconds(7900));
  ExpectLeftAlone();
  api_.Run(Milliseconds(200));
  ExpectRedirected();
}

TEST_F(ClientRedirectTest, MovesLeaseHoldersBeforeTheirLeasesExpire) {
  Isolate();
  const Stream single_renewal = api_.Start(member_, kKeepAlive);
  api_.Run(Milliseconds(2100));
  EXPECT_EQ(api_.member(member_).lease_redirects(), 1);
  EXPECT_TRUE(keepalive_->open()) << "its client must have a new connection first";
  api_.Run(Seconds(1));
  EXPECT_TRUE(EndedResumably(keepalive_));
  EXPECT_TRUE(single_renewal->open());
  ExpectLeftAlone();
}

TEST_F(ClientRedirectTest, AnElectionMovesNoLeaseHolder) {
  api_.cluster().Isolate(api_.leader());
  api_.Run(Seconds(20));
  EXPECT_EQ(api_.member(member_).lease_redirects(), 0);
  EXPECT_TRUE(keepalive_->open());
}

TEST_F(ClientRedirectTest, PausesOfAllLinksEndNoWatchOrLock) {
  for (int pause = 0; pause < 5; ++pause) {
    for (size_t i = 0; i < 3; ++i) api_.cluster().Isolate(i);
    api_.Run(Seconds(8));
    ASSERT_EQ(api_.cluster().node(member_).role().leader, raft::kNoNode);
    api_.cluster().Heal();
    ASSERT_TRUE(api_.cluster().RunUntilLeader());
  }
  ExpectLeftAlone();
}

TEST_F(ClientRedirectTest, AWatchThatWouldNotResumeStaysAndCatchesUp) {
  const std::vector<Stream> staying = {Watch("config"), Watch("lock/1f/x"), Watch("jobs/77"),
                                       Watch("lock/1f")};
  staying.back()->peer().uses_leases = false;  // an observer
  Isolate();
  api_.Run(Seconds(120));
  for (const Stream& stream : staying) EXPECT_TRUE(stream->open());
  api_.cluster().Heal();
  ASSERT_TRUE(api_.cluster().RunUntilLeader());
  api_.Put("config", "new");
  api_.Run(Seconds(1));
  EXPECT_EQ(staying[0]->TakeSent<WatchResponse>().back().events().at(0).kv().value(), "new");
}

TEST_F(ClientRedirectTest, EndsTheWatchOfAnyCandidate) {
  const Stream decimal = Watch("election/31");
  Isolate();
  const int64_t newer = api_.cluster().store(member_).revision() + 1;
  const Stream of_unknown_lease = Watch("lock/abc", {}, newer);
  const Stream of_other_key = Watch("config", {}, newer);
  api_.Run(Seconds(9));
  EXPECT_TRUE(EndedResumably(decimal));
  EXPECT_TRUE(EndedResumably(of_unknown_lease));
  EXPECT_TRUE(of_other_key->open());
}

TEST_F(ClientRedirectTest, AnIdleWatchLearnsTheRevisionToResumeFrom) {
  const int64_t revision = api_.Put("other", "v");
  api_.Compact(revision);
  api_.Run(Seconds(1));
  Isolate();
  api_.Run(Seconds(9));
  const WatchResponse last = movable_[0]->TakeSent<WatchResponse>().back();
  EXPECT_EQ(last.watch_id(), -1);
  EXPECT_EQ(last.header().revision(), revision);
}

TEST_F(ClientRedirectTest, ClientsThatComeBackAreNotSentAwayInATightLoop) {
  Isolate();
  api_.Run(Seconds(600));
  EXPECT_THAT(redirects(), testing::AllOf(testing::Gt(5), testing::Lt(20)));
  const Stream again = Watch("config", GoClient());
  api_.Run(Milliseconds(7900));
  EXPECT_TRUE(again->open());
  api_.Run(Milliseconds(600));
  EXPECT_TRUE(EndedResumably(again));
}

class FiveVotersRedirectTest : public ClientRedirectTest {
 protected:
  FiveVotersRedirectTest() : ClientRedirectTest(5) {}

  // Separates the member and its neighbour, which is a follower too, from the other three.
  void CutOffPair() {
    for (size_t other = 2; other < 5; ++other) {
      api_.cluster().Cut(member_, (member_ + other) % 5);
      api_.cluster().Cut((member_ + 1) % 5, (member_ + other) % 5);
    }
  }
};

TEST_F(FiveVotersRedirectTest, AMinorityWithoutALeaderProvesNothing) {
  CutOffPair();
  RunUntilLeaderless();
  api_.Run(Seconds(9));
  ExpectRedirected();
}

TEST_F(FiveVotersRedirectTest, NeverActsWhileAMajorityReportsNoLeader) {
  // Raft has no links, but calls for the status still reach two peers.
  for (size_t i = 0; i < 5; ++i) api_.cluster().Isolate(i);
  for (const size_t peer : {(member_ + 1) % 5, (member_ + 2) % 5}) {
    api_.member(member_).peers().KeepStatusLink(api_.cluster().node(peer).id());
  }
  RunUntilLeaderless();
  api_.Run(Seconds(120));
  ExpectLeftAlone();
  EXPECT_EQ(api_.member(member_).lease_redirects(), 0);
  EXPECT_TRUE(keepalive_->open());
}

}  // namespace
}  // namespace conclave::server
