// The Lock service (etcd-v3-behaviour.md section 12.1), and what becomes of the keys of those who
// wait when their clients, leases or members go.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kvstore/proto/lock.pb.h"
#include "server/api/locks/queues.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

using v3lockpb::LockRequest;
using v3lockpb::LockResponse;
using v3lockpb::UnlockRequest;
using v3lockpb::UnlockResponse;

constexpr char kLock[] = "/v3lockpb.Lock/Lock";
constexpr char kUnlock[] = "/v3lockpb.Lock/Unlock";

LockRequest LockOf(int64_t lease) {
  LockRequest request;
  request.set_name("jobs");
  request.set_lease(lease);
  return request;
}

// With leases 16, 32 and 48: their keys end in 10, 20 and 30.
class LockServiceTest : public testing::Test {
 protected:
  LockServiceTest() {
    for (const int64_t lease : {16, 32, 48}) api_.Grant(lease, 600);
  }

  std::shared_ptr<FakeCall> Lock(int64_t lease, size_t member = 0) {
    const auto call = api_.Start(member, kLock, LockOf(lease).SerializeAsString());
    api_.Run(Milliseconds(100));
    return call;
  }
  absl::Status Unlock(const std::string& key, size_t member = 0) {
    UnlockRequest request;
    request.set_key(key);
    return api_.StatusOf(kUnlock, request, member);
  }
  // As member 0 sees it.
  bool Stands(const std::string& lease) {
    api_.Run(Milliseconds(100));
    return api_.cluster().Get(0, "jobs/" + lease) != "(none)";
  }
  static bool Waits(const FakeCall& call) { return !call.status().has_value(); }
  static bool Holds(const FakeCall& call) { return call.status() == absl::OkStatus(); }

  TestApi api_{3};
};

TEST_F(LockServiceTest, AFreeLockIsGivenAtOnce) {
  const auto response = api_.Ask<LockResponse>(kLock, LockOf(0x6e10a29ac705ad15));
  EXPECT_EQ(response.status(), absl::UnknownError("etcdserver: requested lease not found"));
  const LockResponse locked = *api_.Ask<LockResponse>(kLock, LockOf(16));
  EXPECT_EQ(locked.key(), "jobs/10");
  ExpectHeader(api_, locked.header(), 2);
  EXPECT_EQ(api_.cluster().Get(0, "jobs/10"), "");
  EXPECT_EQ(api_.cluster().store(0).lessor().Keys(16), std::vector<std::string>{"jobs/10"});
}

TEST_F(LockServiceTest, TheOthersWaitInTheirOrder) {
  const auto first = Lock(16, 0);
  const auto second = Lock(32, 1);
  const auto third = Lock(48, 2);
  EXPECT_TRUE(Holds(*first));
  EXPECT_TRUE(Waits(*second));
  EXPECT_TRUE(Waits(*third));
  EXPECT_TRUE(Unlock("jobs/10", 2).ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*second));
  EXPECT_TRUE(Waits(*third));
  EXPECT_TRUE(Unlock("jobs/20").ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*third));
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(api_.member(i).context().queues->size(), 0u);
}

TEST_F(LockServiceTest, AKeyOfAnotherProgramCountsAsWell) {
  api_.Put("jobs/3e8", "somebody", 48);
  const auto call = Lock(16);
  EXPECT_TRUE(Waits(*call));
  EXPECT_TRUE(Unlock("jobs/3e8").ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*call));
}

TEST_F(LockServiceTest, ALeaseThatIsNotGivenIsMade) {
  const LockResponse locked = *api_.Ask<LockResponse>(kLock, LockOf(0));
  const std::vector<int64_t> leases = api_.cluster().store(0).lessor().List();
  ASSERT_EQ(leases.size(), 4u);
  api_.Run(Seconds(55));
  EXPECT_NE(api_.cluster().Get(0, locked.key()), "(none)");
  api_.Run(Seconds(10));
  EXPECT_EQ(api_.cluster().Get(0, locked.key()), "(none)");
}

TEST_F(LockServiceTest, WhoHoldsGetsTheSameKeyAgain) {
  Lock(16);
  const LockResponse again = *api_.Ask<LockResponse>(kLock, LockOf(16), 1);
  EXPECT_EQ(again.key(), "jobs/10");
  // Giving up what was asked in vain does not give up the lock.
  const auto given_up = api_.Start(2, kLock, LockOf(16).SerializeAsString());
  given_up->Close();
  api_.Run(Seconds(1));
  EXPECT_TRUE(Stands("10"));
}

TEST_F(LockServiceTest, WhoStopsWaitingLeavesNoKey) {
  Lock(16);
  const auto second = Lock(32, 1);
  const auto third = Lock(48, 2);
  EXPECT_TRUE(Stands("20"));
  second->Close();
  EXPECT_FALSE(Stands("20"));
  EXPECT_TRUE(Waits(*third));
  EXPECT_TRUE(Unlock("jobs/10").ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*third));
}

TEST_F(LockServiceTest, WhoLeavesBeforeTheKeyIsThereLeavesNoKey) {
  const auto call = api_.Start(0, kLock, LockOf(16).SerializeAsString());
  call->Close();
  api_.Run(Seconds(1));
  EXPECT_FALSE(Stands("10"));
  EXPECT_EQ(api_.member(0).context().queues->size(), 0u);
}

// The client has lost its connection, and asks again elsewhere before the first member notices.
TEST_F(LockServiceTest, ALaterCallKeepsThePlaceOfTheOneBefore) {
  Lock(16);
  const auto before = Lock(32, 1);
  const auto third = Lock(48, 2);
  const auto later = Lock(32, 2);
  before->Close();
  EXPECT_TRUE(Stands("20"));
  EXPECT_TRUE(Waits(*later));
  EXPECT_TRUE(Unlock("jobs/10").ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*later));
  EXPECT_TRUE(Waits(*third));
}

TEST_F(LockServiceTest, ALaterCallThatIsGivenUpLeavesNoKey) {
  Lock(16);
  const auto before = Lock(32, 1);
  const auto later = Lock(32, 2);
  before->Close();
  EXPECT_TRUE(Stands("20"));
  later->Close();
  EXPECT_FALSE(Stands("20"));
}

TEST_F(LockServiceTest, WhoseKeyVanishesIsToldAtOnce) {
  Lock(16);
  const auto second = Lock(32, 1);
  EXPECT_TRUE(Unlock("jobs/20").ok());
  api_.Run(Milliseconds(100));
  EXPECT_EQ(second->status(), absl::UnknownError("mutex: session is expired"));
}

TEST_F(LockServiceTest, WaitingOutlivesALeader) {
  Lock(16);
  const size_t leader = api_.leader();
  const size_t waits_at = api_.follower();
  const auto second = Lock(32, waits_at);
  api_.cluster().Isolate(leader);
  api_.Run(Seconds(5));
  EXPECT_TRUE(Waits(*second));
  EXPECT_TRUE(Unlock("jobs/10", waits_at).ok());
  api_.Run(Milliseconds(100));
  EXPECT_TRUE(Holds(*second));
}

// The member cannot say whether the key is there, and goes on to see to it that it is not.
TEST_F(LockServiceTest, WhoIsToldOfATimeoutLeavesNoKey) {
  const size_t alone = api_.leader();
  api_.cluster().Isolate(alone);
  const auto call = Lock(16, alone);
  api_.Run(Seconds(10));
  ASSERT_FALSE(Waits(*call));
  EXPECT_TRUE(absl::IsUnknown(*call->status())) << *call->status();
  api_.cluster().Heal();
  api_.Run(Seconds(10));
  EXPECT_FALSE(Stands("10"));
  EXPECT_EQ(api_.member(alone).context().queues->size(), 0u);
}

TEST_F(LockServiceTest, UnlockDeletesTheKeyWhoeverHolds) {
  Lock(16);
  UnlockRequest request;
  request.set_key("jobs/10");
  ExpectHeader(api_, api_.Ask<UnlockResponse>(kUnlock, request)->header(), 3);
  EXPECT_FALSE(Stands("10"));
  EXPECT_TRUE(Unlock("jobs/10").ok());
  EXPECT_EQ(Unlock(""), absl::UnknownError("etcdserver: key is not provided"));
}

}  // namespace
}  // namespace conclave::server
