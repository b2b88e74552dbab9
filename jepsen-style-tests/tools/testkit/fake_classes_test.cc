// Every class of the client on a fake: what takes minutes in production takes none here.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/config_store.h"
#include "conclave/election.h"
#include "conclave/flags.h"
#include "conclave/group.h"
#include "conclave/locks.h"
#include "conclave/testing/fake.h"
#include "jepsen-style-tests/tools/testkit/client_on_fake.h"
#include "jepsen-style-tests/tools/testkit/stopwatch_for_test.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::testing {
namespace {

using namespace std::chrono_literals;

class FakeClassesTest : public ClientOnFake {};

TEST_F(FakeClassesTest, Locks) {
  const RwMutex table(client_, "table");
  std::optional<absl::StatusOr<Hold>> reads = table.LockShared().Wait();
  ASSERT_TRUE(reads->ok()) << reads->status();
  Future<Hold> writes = RwMutex(fake_.Connect(), "table").Lock();
  reads.reset();
  EXPECT_TRUE(writes.Wait().ok());

  const Semaphore places(client_, "places", 2);
  const absl::StatusOr<Hold> first = places.Acquire().Wait();
  const absl::StatusOr<Hold> second = places.Acquire().Wait();
  ASSERT_TRUE(first.ok() && second.ok()) << first.status() << second.status();
  Future<Hold> third = places.Acquire();
  EXPECT_TRUE(first->Release().Wait().ok());
  EXPECT_TRUE(third.Wait().ok());

  const Barrier gate(client_, "gate");
  ASSERT_TRUE(gate.Raise().Wait().ok());
  Future<void> passes = Barrier(fake_.Connect(), "gate").Pass();
  ASSERT_TRUE(gate.Lower().Wait().ok());
  EXPECT_TRUE(passes.Wait().ok());
}

TEST_F(FakeClassesTest, GroupsAndObservers) {
  const Group mail(client_, "services/mail");
  const absl::StatusOr<Member> member = mail.Join("host7", "10.0.0.7").Wait();
  ASSERT_TRUE(member.ok()) << member.status();
  const auto members = mail.Members().Wait();
  ASSERT_TRUE(members.ok() && members->size() == 1);
  EXPECT_EQ(members->front().value, "10.0.0.7");

  const Election election(client_, "leader", {.value = "host7"});
  Observer observer = election.Observe();
  EXPECT_FALSE(observer.Next().Wait()->leader.has_value());
  const absl::StatusOr<Hold> leads = election.Campaign().Wait();
  EXPECT_EQ(observer.Next().Wait()->leader->value, "host7");
}

TEST_F(FakeClassesTest, ARollOutInSteps) {
  const ConfigStore store(client_);
  const auto publish = [&store](std::string text, std::optional<ConfigSteps> steps) {
    return store
        .Publish({{"flags", std::move(text)}},
                 {.author = "ada", .reason = "test", .steps = std::move(steps)})
        .Wait();
  };
  ASSERT_TRUE(publish(R"({"flags": {}})", {}).ok());
  const absl::StatusOr<Flags> flags = Flags::Open(client_);
  ASSERT_TRUE(flags.ok()) << flags.status();
  EXPECT_FALSE(flags->GetBooleanValue("new", false));

  const Stopwatch real;
  const auto published =
      publish(R"({"flags": {"new": {"variants": {"on": true}, "defaultVariant": "on"}}})",
              ConfigSteps{.percent = {50}, .bake = 300s});
  ASSERT_TRUE(published.ok()) << published.status();
  const absl::StatusOr<std::string> trouble = store.Conduct("flags").Wait();
  ASSERT_TRUE(trouble.ok()) << trouble.status();
  EXPECT_EQ(*trouble, "");
  EXPECT_GE(fake_.Elapsed(), 300s);
  fake_.Advance(1s);
  EXPECT_TRUE(real.CodeHasRun([&] { return flags->GetBooleanValue("new", false); }));
}

TEST_F(FakeClassesTest, UsersSignIn) {
  EnableAuthentication();
  EXPECT_FALSE(client_.Put("a", "1").Wait().ok());
  const Client root = fake_.Connect({.user = "root", .password = "secret"});
  EXPECT_TRUE(root.Put("a", "1").Wait().ok());
  fake_.Advance(std::chrono::hours(1));  // the token ends
  EXPECT_TRUE(root.Put("a", "2").Wait().ok());
}

TEST_F(FakeClassesTest, Streams) {
  ASSERT_TRUE(client_.Put("a", std::string(1'000'000, 'x')).Wait().ok());
  MessageStream snapshot = client_.Stream("/etcdserverpb.Maintenance/Snapshot", "");
  size_t bytes = 0;
  while (true) {
    const auto piece = snapshot.Next().Wait();
    ASSERT_TRUE(piece.ok()) << piece.status();
    if (!piece->has_value()) break;
    bytes += (*piece)->size();
  }
  EXPECT_GT(bytes, 1'000'000u);
}

}  // namespace
}  // namespace conclave::testing
