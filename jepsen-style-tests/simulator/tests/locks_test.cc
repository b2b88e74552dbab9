// The other recipes: locks of all kinds, barriers and groups.
#include "conclave/locks.h"

#include "client/core/runtime.h"
#include "conclave/group.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {
namespace {

class LocksTest : public RecipeTest {};

TEST_F(LocksTest, AMutexIsTriedWithoutWaiting) {
  const Mutex a(client("a"), "lock"), b(client("b"), "lock");
  const absl::StatusOr<Hold> held = Await(a.Lock());
  ASSERT_TRUE(held.ok()) << held.status();
  auto tried = Await(b.TryLock());
  ASSERT_TRUE(tried.ok()) << tried.status();
  EXPECT_FALSE(tried->has_value());
  ASSERT_TRUE(Await(held->Release()).ok());
  tried = Await(b.TryLock());
  ASSERT_TRUE(tried.ok()) << tried.status();
  ASSERT_TRUE(tried->has_value());
  EXPECT_TRUE((*tried)->Holds());
}

// Has the effect of a response from a cluster with another ID.
void ReportRestore(const conclave::Client& client) {
  client.runtime()->core()->restores().ObserveCluster(0xD1FFE2E47);
}

TEST_F(LocksTest, ARestoreEndsAHoldAndFreesTheLockAfterItsTimeLeft) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Hold> held = Await(Mutex(a, "lock").Lock());
  ASSERT_TRUE(held.ok()) << held.status();
  const Waiting<Hold> next(Mutex(client("b"), "lock").Lock());
  Run(Seconds(1));
  ReportRestore(a);
  ASSERT_TRUE(Await(held->Lost()).ok());
  EXPECT_FALSE(held->Holds());
  EXPECT_TRUE(absl::IsFailedPrecondition(Await(held->Put("k", "v")).status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(Await(held->SetValue("v"))));
  Run(HoldOptions::kDefaultTtl / 2);
  EXPECT_FALSE(next.done());
  EXPECT_TRUE(RunUntil([&] { return next.done(); }));
}

TEST_F(LocksTest, AWaiterQueuesAgainAfterARestoreAndKeepsItsSession) {
  const conclave::Client b = client("b");
  const absl::StatusOr<Hold> held = Await(Mutex(client("a"), "lock").Lock());
  const absl::StatusOr<conclave::Session> session = Await(b.OpenSession());
  ASSERT_TRUE(held.ok() && session.ok()) << held.status() << session.status();
  Waiting<Hold> waiter(Mutex(b, "lock", {.session = *session}).Lock());
  Run(Seconds(1));
  const int64_t before = Await(b.Put("k", "v")).value().revision;
  ReportRestore(b);
  ASSERT_TRUE(Await(held->Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return waiter.done(); }));
  ASSERT_TRUE(waiter.result().ok()) << waiter.result().status();
  EXPECT_GT(waiter.result()->fence().token, before);
  Run(2 * HoldOptions::kDefaultTtl);
  EXPECT_TRUE(waiter.result()->Holds());
}

TEST_F(LocksTest, ReadersShareAndWritersDoNot) {
  const RwMutex a(client("a"), "data"), b(client("b"), "data"), c(client("c"), "data"),
      d(client("d"), "data");
  const absl::StatusOr<Hold> first = Await(a.LockShared());
  const absl::StatusOr<Hold> second = Await(b.LockShared());
  ASSERT_TRUE(first.ok() && second.ok()) << first.status() << second.status();
  Waiting<Hold> writer(c.Lock());
  Run(Seconds(2));
  // Behind the writer, for whoever came first goes first.
  Waiting<Hold> third(d.LockShared());
  Run(Seconds(2));
  EXPECT_FALSE(writer.done());
  EXPECT_FALSE(third.done());
  ASSERT_TRUE(Await(first->Release()).ok());
  Run(Seconds(2));
  EXPECT_FALSE(writer.done());
  ASSERT_TRUE(Await(second->Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return writer.done(); }));
  EXPECT_FALSE(third.done());
  ASSERT_TRUE(Await(writer.result()->Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return third.done(); }));
  EXPECT_TRUE(third.result()->Holds());
}

TEST_F(LocksTest, ASemaphoreHasSoManyPlaces) {
  const Semaphore a(client("a"), "pool", 2), b(client("b"), "pool", 2), c(client("c"), "pool", 2);
  const absl::StatusOr<Hold> first = Await(a.Acquire());
  const absl::StatusOr<Hold> second = Await(b.Acquire());
  ASSERT_TRUE(first.ok() && second.ok()) << first.status() << second.status();
  Waiting<Hold> third(c.Acquire());
  Run(Seconds(3));
  EXPECT_FALSE(third.done());
  const absl::StatusOr<Hold> other = Await(Semaphore(client("d"), "pool", 3).Acquire());
  EXPECT_TRUE(absl::IsFailedPrecondition(other.status())) << other.status();
  // Not the oldest: any place that is free will do.
  ASSERT_TRUE(Await(second->Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return third.done(); }));
  EXPECT_TRUE(third.result()->Holds());
  EXPECT_TRUE(first->Holds());
}

TEST_F(LocksTest, ABarrierHoldsAllUntilItIsLowered) {
  const Barrier a(client("a"), "gate"), b(client("b"), "gate");
  ASSERT_TRUE(Await(b.Pass()).ok());
  ASSERT_TRUE(Await(a.Raise()).ok());
  EXPECT_TRUE(absl::IsAlreadyExists(Await(b.Raise())));
  const Waiting<void> passes(b.Pass());
  Run(Seconds(3));
  EXPECT_FALSE(passes.done());
  ASSERT_TRUE(Await(a.Lower()).ok());
  EXPECT_TRUE(RunUntil([&] { return passes.done(); }));
}

TEST_F(LocksTest, AMemberOfAGroupRegistersAgain) {
  const Group a(client("a"), "mail"), b(client("b"), "mail");
  const absl::StatusOr<conclave::Member> member = Await(a.Join("host7", "10.0.0.7"));
  ASSERT_TRUE(member.ok()) << member.status();
  EXPECT_TRUE(absl::IsAlreadyExists(Await(b.Join("host7", "10.0.0.8")).status()));
  auto members = Await(b.Members());
  ASSERT_TRUE(members.ok() && members->size() == 1);
  EXPECT_EQ(members->at(0).value, "10.0.0.7");
  process("a").Pause();
  Run(Seconds(30));
  EXPECT_TRUE(Await(b.Members())->empty());
  process("a").Resume();
  EXPECT_TRUE(RunUntil([&] { return Await(b.Members())->size() == 1; }));
  ASSERT_TRUE(Await(member->Leave()).ok());
  EXPECT_TRUE(Await(b.Members())->empty());
}

}  // namespace
}  // namespace conclave::sim
