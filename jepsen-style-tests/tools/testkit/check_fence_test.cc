// Client::Check for the holders and waiters of each kind of queue.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "conclave/election.h"
#include "conclave/locks.h"
#include "jepsen-style-tests/tools/testkit/client_on_fake.h"

namespace conclave::testing {
namespace {

class CheckFenceTest : public ClientOnFake {
 protected:
  void Enter(Future<Hold> attempt) {
    attempts_.push_back(std::move(attempt));
    fake_.Advance(std::chrono::milliseconds(100));
  }

  // Returns 'y' or 'n' for each key with the prefix, oldest first.
  std::string Verdicts(const std::string& prefix) const {
    const Listing queue =
        client_.List(Keys::Prefix(prefix), {.order = Order::kByCreation}).Wait().value();
    std::string verdicts;
    for (const KeyValue& pair : queue.pairs) {
      verdicts += client_.Check({pair.key, pair.create_revision}).Wait().value() ? 'y' : 'n';
    }
    return verdicts;
  }

  std::vector<Future<Hold>> attempts_;
};

TEST_F(CheckFenceTest, TokenZeroIsInvalid) {
  EXPECT_FALSE(client_.Check({"missing", 0}).Wait().value());
  EXPECT_FALSE(client_.Commit(Txn().If(StillHeld({"missing", 0}))).Wait()->succeeded);
}

TEST_F(CheckFenceTest, OnlyTheOldestKeyOfAMutexOrElectionHolds) {
  for (const char* value : {"8080", "8081", "host"}) {
    Enter(Mutex(client_, "m").Lock());
    Enter(Election(client_, "e", {.value = value}).Campaign());
  }
  EXPECT_EQ(Verdicts("m/"), "ynn");
  EXPECT_EQ(Verdicts("e/"), "ynn");
  ASSERT_TRUE(attempts_[0].Wait()->Release().Wait().ok());
  EXPECT_EQ(Verdicts("m/"), "yn");
}

TEST_F(CheckFenceTest, SemaphoreHoldersNeedNeitherMarkerNorValueNorHistory) {
  for (int i = 0; i < 4; ++i) Enter(Semaphore(client_, "s", 3).Acquire());
  EXPECT_EQ(Verdicts("s/"), "yyyn");
  ASSERT_EQ(client_.Delete(Keys::Prefix("s.")).Wait()->count, 4);
  const auto first = attempts_[0].Wait();
  const auto second = attempts_[1].Wait();
  ASSERT_TRUE(first->SetValue("busy").Wait().ok() && second->SetValue("1").Wait().ok());
  EXPECT_EQ(Verdicts("s/"), "yyyn");
  Compact();
  EXPECT_EQ(Verdicts("s/"), "yyyn");
}

TEST_F(CheckFenceTest, SemaphoreHoldersMayHaveEnteredBehindAnotherLimit) {
  Put("s/old", "3");
  const auto first = client_.OpenSession().Wait();
  const auto second = client_.OpenSession().Wait();
  for (const auto lease : {first->lease(), second->lease()}) {
    ASSERT_TRUE(client_.Put(fmt::format("s/{:x}", lease), "2", {.lease = lease}).Wait().ok());
  }
  ASSERT_TRUE(client_.Delete("s/old").Wait().ok());
  EXPECT_EQ(Verdicts("s/"), "yy");
}

TEST_F(CheckFenceTest, ReadersHoldUnlessAWriterIsOlder) {
  const RwMutex table(client_, "t");
  for (const bool shared : {true, true, false, true, false})
    Enter(shared ? table.LockShared() : table.Lock());
  {
    const auto second = attempts_[1].Wait();
    ASSERT_TRUE(second->SetValue("busy").Wait().ok());
    EXPECT_EQ(Verdicts("t/"), "yynnn");
  }
  ASSERT_TRUE(attempts_[0].Wait()->Release().Wait().ok());
  EXPECT_EQ(Verdicts("t/"), "ynn");
}

TEST_F(CheckFenceTest, MutexesNamedReadAndWriteAreIndependent) {
  for (const char* name : {"a/read", "a/write", "a/write", "b/write", "b/read"})
    Enter(Mutex(client_, name).Lock());
  EXPECT_EQ(Verdicts("a/"), "yyn");
  EXPECT_EQ(Verdicts("b/"), "yy");
}

TEST_F(CheckFenceTest, AKeyOutsideAQueueOnlyHasToExist) {
  const auto session = client_.OpenSession().Wait();
  Put("owners/a", "");
  Put("owners/0", "");
  ASSERT_TRUE(client_.Put("owners/b", "", {.lease = session->lease()}).Wait().ok());
  EXPECT_EQ(Verdicts("owners/"), "yyy");
}

TEST_F(CheckFenceTest, PermissionOnTheKeyIsEnough) {
  const auto hold = Mutex(client_, "m").Lock().Wait();
  AddLimitedUser(hold->fence().key, "");
  EnableAuthentication();
  EXPECT_TRUE(ConnectAs("ada").Check(hold->fence()).Wait().value());
}

TEST_F(CheckFenceTest, AFenceFromANamespaceNeedsItsPrefixOutside) {
  const auto hold = Mutex(fake_.Connect({}, Namespace("team/")), "m").Lock().Wait();
  EXPECT_FALSE(client_.Check(hold->fence()).Wait().value());
  EXPECT_TRUE(client_.Check(*Fence::Parse("team/" + hold->fence().ToString())).Wait().value());
}

}  // namespace
}  // namespace conclave::testing
