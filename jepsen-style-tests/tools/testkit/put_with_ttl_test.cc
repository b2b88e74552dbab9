// The leases that Client::PutWithTtl renews and leaves alone.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/tools/testkit/client_on_fake.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::testing {
namespace {

using namespace std::chrono_literals;

class PutWithTtlTest : public ClientOnFake {
 protected:
  static void Refresh(const Client& client, std::chrono::seconds ttl) {
    const auto put = client.PutWithTtl("a", "1", ttl).Wait();
    ASSERT_TRUE(put.ok()) << put.status();
    EXPECT_GT(put->revision, 1);
    EXPECT_FALSE(put->previous.has_value());
  }

  // Returns the number of leases, two seconds later.
  int CountLeases(const Client& client) const {
    fake_.Advance(2s);
    etcdserverpb::LeaseLeasesResponse all;
    EXPECT_TRUE(
        all.ParseFromString(client.Call("/etcdserverpb.Lease/LeaseLeases", "").Wait().value()));
    return all.leases_size();
  }

  int64_t LeaseOf(const std::string& key) const {
    return client_.List(key).Wait()->pairs.at(0).lease;
  }
};

TEST_F(PutWithTtlTest, AnotherProcessRenewsTheLeaseForTheWholeTtl) {
  Refresh(fake_.Connect({}, Namespace("team/")), 30s);
  const int64_t lease = LeaseOf("team/a");
  fake_.Advance(20s);
  Refresh(fake_.Connect({}, Namespace("team/")), 30s);
  fake_.Advance(29s);
  EXPECT_EQ(LeaseOf("team/a"), lease);
  EXPECT_EQ(CountLeases(client_), 0);
}

TEST_F(PutWithTtlTest, ConcurrentRefreshesShareOneLease) {
  Refresh(client_, 1h);
  for (int round = 0; round < 3; ++round) {
    std::vector<Future<Written>> puts;
    puts.reserve(12);
    for (int i = 0; i < 12; ++i) puts.push_back(client_.PutWithTtl("a", "1", 1h));
    for (Future<Written>& put : puts) EXPECT_TRUE(put.Wait().ok());
  }
  EXPECT_EQ(CountLeases(client_), 1);
  EXPECT_EQ(ValueOf("a"), "1");
}

TEST_F(PutWithTtlTest, AShorterTtlTakesEffect) {
  Refresh(client_, 1h);
  Refresh(fake_.Connect(), 10s);
  fake_.Advance(11s);
  EXPECT_EQ(ValueOf("a"), "(none)");
}

TEST_F(PutWithTtlTest, ALeaseWithAnotherKeyIsNeitherRenewedNorRevoked) {
  const Client team = fake_.Connect({}, Namespace("team/"));
  Refresh(team, 30s);
  ASSERT_TRUE(client_.Put("b", "2", {.lease = LeaseOf("team/a")}).Wait().ok());
  fake_.Advance(10s);
  Refresh(team, 30s);
  fake_.Advance(19s);
  EXPECT_EQ(ValueOf("b"), "2");
  fake_.Advance(3s);
  EXPECT_EQ(ValueOf("b"), "(none)");
  EXPECT_EQ(ValueOf("team/a"), "1");
}

TEST_F(PutWithTtlTest, AReplacedLeaseStaysUsable) {
  Refresh(client_, 30s);
  const int64_t lease = LeaseOf("a");
  Refresh(client_, 40s);
  fake_.Advance(20s);
  ASSERT_TRUE(client_.Put("b", "2", {.lease = lease}).Wait().ok());
  EXPECT_EQ(CountLeases(client_), 2);
}

TEST_F(PutWithTtlTest, ALeaseOfTheApplicationIsLeftAlone) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(8);
  grant.set_ttl(30);
  Call("Lease/LeaseGrant", grant);
  ASSERT_TRUE(client_.Put("a", "0", {.lease = 8}).Wait().ok());
  Refresh(client_, 30s);
  EXPECT_EQ(CountLeases(client_), 2);
}

TEST_F(PutWithTtlTest, ARefreshIsAPutForTheFake) {
  Refresh(client_, 1h);
  fake_.FailNext("Put", absl::PermissionDeniedError("no"));
  EXPECT_TRUE(absl::IsPermissionDenied(client_.PutWithTtl("a", "2", 1h).Wait().status()));
}

TEST_F(PutWithTtlTest, WritePermissionIsEnough) {
  AddLimitedUser("a", "", authpb::Permission::WRITE);
  EnableAuthentication();
  const Client ada = ConnectAs("ada");
  const Client root = ConnectAs("root");
  Refresh(ada, 30s);
  fake_.Advance(20s);
  Refresh(ada, 30s);
  EXPECT_EQ(CountLeases(root), 1);
  fake_.Advance(27s);
  EXPECT_EQ(root.List("a").Wait()->count, 1);
}

}  // namespace
}  // namespace conclave::testing
