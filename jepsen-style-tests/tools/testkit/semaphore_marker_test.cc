// The key NAME.semaphore.LEASE, which tells tools that a queue is a semaphore (elections.md).
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "conclave/locks.h"
#include "jepsen-style-tests/tools/testkit/client_on_fake.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::testing {
namespace {

class SemaphoreMarkerTest : public ClientOnFake {
 protected:
  // Lets the client finish its work in the background.
  void Settle() const { fake_.Advance(std::chrono::seconds(1)); }
};

TEST_F(SemaphoreMarkerTest, TheMarkerIsOutsideTheQueueAndOnTheSameLease) {
  const auto hold = Semaphore(client_, "pool", 2).Acquire().Wait();
  ASSERT_TRUE(hold.ok()) << hold.status();
  const auto all = client_.List(Keys::Prefix("pool")).Wait();
  ASSERT_TRUE(all.ok()) << all.status();
  ASSERT_EQ(all->pairs.size(), 2U);
  const KeyValue& marker = all->pairs[0];
  const KeyValue& place = all->pairs[1];
  EXPECT_EQ(place.key, fmt::format("pool/{:x}", place.lease));
  EXPECT_EQ(place.value, "2");
  EXPECT_EQ(marker.key, fmt::format("pool.semaphore.{:x}", place.lease));
  EXPECT_EQ(marker.value, "2");
  EXPECT_EQ(marker.lease, place.lease);
  EXPECT_EQ(marker.mod_revision, place.create_revision);
  ASSERT_TRUE(hold->Release().Wait().ok());
  EXPECT_EQ(CountKeys("pool"), 0);
}

TEST_F(SemaphoreMarkerTest, AMutexHasNoMarker) {
  const auto hold = Mutex(client_, "pool").Lock().Wait();
  ASSERT_TRUE(hold.ok()) << hold.status();
  EXPECT_EQ(CountKeys("pool"), 1);
}

TEST_F(SemaphoreMarkerTest, NoMarkerStaysOnASharedSession) {
  const auto session = client_.OpenSession().Wait();
  ASSERT_TRUE(session.ok()) << session.status();
  const Semaphore shared(client_, "pool", 1, {.session = *session});
  const auto released = shared.Acquire().Wait();
  ASSERT_TRUE(released.ok()) << released.status();
  EXPECT_EQ(CountKeys("pool"), 2);
  ASSERT_TRUE(released->Release().Wait().ok());
  EXPECT_EQ(CountKeys("pool"), 0);

  const auto deleted = shared.Acquire().Wait();
  ASSERT_TRUE(deleted.ok()) << deleted.status();
  ASSERT_TRUE(client_.Delete(deleted->fence().key).Wait().ok());
  ASSERT_TRUE(deleted->Release().Wait().ok());
  EXPECT_EQ(CountKeys("pool"), 0);

  const auto other = Semaphore(client_, "pool", 1).Acquire().Wait();
  ASSERT_TRUE(other.ok()) << other.status();
  EXPECT_TRUE(absl::IsFailedPrecondition(
      Semaphore(client_, "pool", 3, {.session = *session}).Acquire().Wait().status()));
  Settle();
  EXPECT_EQ(CountKeys("pool"), 2);

  // A waiter whose key is deleted queues again, and is then cancelled.
  Future<Hold> waiter = shared.Acquire();
  Settle();
  ASSERT_EQ(client_.Delete(deleted->fence().key).Wait()->count, 1);
  Settle();
  EXPECT_EQ(CountKeys("pool"), 4);
  waiter.Cancel();
  Settle();
  EXPECT_EQ(CountKeys("pool"), 2);
}

TEST_F(SemaphoreMarkerTest, PermissionOnTheQueueIsEnough) {
  AddLimitedUser("pool/", "pool0");
  EnableAuthentication();
  const Client ada = ConnectAs("ada");
  const auto session = ada.OpenSession().Wait();
  ASSERT_TRUE(session.ok()) << session.status();
  const auto first = Semaphore(ada, "pool", 2).Acquire().Wait();
  const auto second = Semaphore(ada, "pool", 2, {.session = *session}).Acquire().Wait();
  ASSERT_TRUE(first.ok() && second.ok()) << first.status() << second.status();
  const Client root = ConnectAs("root");
  EXPECT_EQ(root.List(Keys::Prefix("pool")).Wait()->count, 2);
  EXPECT_TRUE(first->Release().Wait().ok());
  EXPECT_TRUE(second->Release().Wait().ok());
  EXPECT_EQ(root.List(Keys::Prefix("pool")).Wait()->count, 0);
  EXPECT_TRUE(absl::IsPermissionDenied(Semaphore(ada, "other", 2).Acquire().Wait().status()));
}

TEST_F(SemaphoreMarkerTest, AHolderReleasesAfterLosingPermissionOnTheMarker) {
  AddLimitedUser("pool/", "pool0");
  Permit("pool.", "pool/");
  EnableAuthentication();
  const Client ada = ConnectAs("ada");
  const auto session = ada.OpenSession().Wait();
  ASSERT_TRUE(session.ok()) << session.status();
  const auto hold = Semaphore(ada, "pool", 2, {.session = *session}).Acquire().Wait();
  ASSERT_TRUE(hold.ok()) << hold.status();
  const Client root = ConnectAs("root");
  EXPECT_EQ(root.List(Keys::Prefix("pool")).Wait()->count, 2);
  etcdserverpb::AuthRoleRevokePermissionRequest revoke;
  revoke.set_role("worker");
  revoke.set_key("pool.");
  revoke.set_range_end("pool/");
  ASSERT_TRUE(
      root.Call("/etcdserverpb.Auth/RoleRevokePermission", revoke.SerializeAsString()).Wait().ok());
  EXPECT_TRUE(hold->Release().Wait().ok());
  EXPECT_EQ(root.List(Keys::Prefix("pool/")).Wait()->count, 0);
}

}  // namespace
}  // namespace conclave::testing
