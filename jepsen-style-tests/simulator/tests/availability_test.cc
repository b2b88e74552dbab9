// The client library during outages and under contention, in a simulated cluster.
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "conclave/locks.h"
#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

class AvailabilityTest : public ElectionTest {
 protected:
  void KillAll() {
    for (size_t i = 0; i < world().size(); ++i) world().EndMember(i, EndOfProcess::kKill);
  }
  void StartAll() {
    for (size_t i = 0; i < world().size(); ++i) world().StartMember(i);
    ASSERT_TRUE(RunUntil([this] { return world().leader() != nullptr; }));
  }
};

TEST_F(AvailabilityTest, ACandidateDoesNotWaitForItsOwnKeyAfterAnOutage) {
  const conclave::Election election = Election("a");
  std::optional<absl::StatusOr<Hold>> lead = Await(election.Campaign());
  ASSERT_TRUE(lead->ok()) << lead->status();
  KillAll();
  Run(kTtl);
  lead.reset();
  Waiting<Hold> again(election.Campaign());
  Run(5 * kTtl);
  StartAll();
  ASSERT_TRUE(RunUntil([&] { return again.done(); }, kTtl / 3));
  EXPECT_TRUE(again.result().ok()) << again.result().status();
}

TEST_F(AvailabilityTest, TheConnectionStateFollowsAnOutage) {
  using enum ConnectionState;
  std::vector<ConnectionState> states;
  ConnectionObserver observer = client("a").ObserveConnection();
  observer.Each([&states](const absl::StatusOr<ConnectionStatus>& now) {
    ASSERT_TRUE(now.ok()) << now.status();
    EXPECT_EQ(now->reason.ok(), now->state == kConnected) << now->reason;
    states.push_back(now->state);
  });
  const auto expect_outage = [&](const auto& begin, const auto& end) {
    states.clear();
    begin();
    Run(Seconds(3));
    EXPECT_THAT(states, testing::ElementsAre(kInDoubt));
    Run(Seconds(30));
    end();
    Run(Seconds(10));
    EXPECT_THAT(states, testing::ElementsAre(kInDoubt, kUnreachable, kConnected));
  };
  Run(Seconds(30));
  EXPECT_THAT(states, testing::ElementsAre(kConnected));
  expect_outage([this] { KillAll(); }, [this] { StartAll(); });
  expect_outage([this] { CutOff("a", /*answers=*/true, /*requests=*/true); }, [this] { Heal(); });
}

TEST_F(AvailabilityTest, AMemberWithoutALeaderDoesNotCountAsConnected) {
  ConnectionObserver observer =
      process("a").NewClientOf({.endpoints = {ClientAddress(0)}}).ObserveConnection();
  ASSERT_EQ(Await(observer.Next())->state, ConnectionState::kConnected);
  world().EndMember(1, EndOfProcess::kKill);
  world().EndMember(2, EndOfProcess::kKill);
  EXPECT_EQ(Await(observer.Next())->state, ConnectionState::kInDoubt);
  EXPECT_EQ(Await(observer.Next())->state, ConnectionState::kUnreachable);
}

TEST_F(AvailabilityTest, OneNameForAllMembersFailsOver) {
  const conclave::Client a = process("a").NewClientOf({.endpoints = {kNameOfAllMembers}});
  for (size_t cut = 0; cut < world().size(); ++cut) {
    for (size_t other = 0; other < world().size(); ++other) {
      if (other == cut) continue;
      world().CutLink(cut, other);
      world().CutLink(other, cut);
    }
    Run(Seconds(10));
    EXPECT_TRUE(Await(a.Put("k", "v")).ok()) << "member " << cut;
    world().HealLinks();
    Run(Seconds(10));
  }
}

TEST_F(AvailabilityTest, ALoadBalancerIsAskedAgainIfItsMemberIsSilent) {
  const conclave::Client a = process("a").NewClientOf({.endpoints = {kLoadBalancer}});
  ASSERT_TRUE(Await(a.Put("k", "v")).ok());
  world().network().Cut(world().member(size_t{0}).end(), process("a").end());
  EXPECT_TRUE(Await(a.Put("k", "v")).ok());
  EXPECT_EQ(Await(a.Get("k"))->value_or(KeyValue()).version, 2);
}

TEST_F(AvailabilityTest, ABarrierThatOpensBrieflyLetsItsWaitersPass) {
  const Barrier barrier(client("a"), "gate");
  ASSERT_TRUE(Await(barrier.Raise()).ok());
  Waiting<void> pass(Barrier(client("b"), "gate").Pass());
  Run(Seconds(1));
  process("b").Pause();
  ASSERT_TRUE(Await(barrier.Lower()).ok());
  ASSERT_TRUE(Await(barrier.Raise()).ok());
  process("b").Resume();
  EXPECT_TRUE(RunUntil([&] { return pass.done(); }));
}

TEST_F(AvailabilityTest, ADestroyedObserverStopsProbing) {
  int calls = 0;
  const conclave::Client a = process("a").NewClient([&calls](const CallRecord&) { ++calls; });
  std::optional<ConnectionObserver> observer(a.ObserveConnection());
  observer->Each([](const absl::StatusOr<ConnectionStatus>&) {});
  Run(Seconds(5));
  observer.reset();
  EXPECT_GT(std::exchange(calls, 0), 0);
  Run(Seconds(5));
  EXPECT_EQ(calls, 0);
}

TEST_F(AvailabilityTest, ASessionOfAnotherClientIsRejected) {
  const absl::StatusOr<Session> session = Await(client("a").OpenSession());
  const auto hold = Await(Mutex(client("a"), "lock", {.session = *session}).Lock());
  EXPECT_TRUE(absl::IsInvalidArgument(hold.status())) << hold.status();
}

TEST_F(AvailabilityTest, ManySessionsSurviveTheLossOfEachMember) {
  const conclave::Client a = client("a");
  std::vector<Session> sessions;
  for (int i = 0; i < 50; ++i) {
    sessions.push_back(*Await(a.OpenSession({.ttl = kTtl + std::chrono::seconds(i % 5)})));
  }
  Revoke(sessions.back().lease());
  for (size_t i = 0; i < world().size(); ++i) {
    world().EndMember(i, EndOfProcess::kKill);
    Run(kTtl);
    world().StartMember(i);
    Run(kTtl);
  }
  EXPECT_EQ(sessions.back().state(), SessionState::kLost);
  sessions.pop_back();
  for (const Session& session : sessions) EXPECT_EQ(session.state(), SessionState::kLive);
}

TEST_F(AvailabilityTest, ASemaphoreReleaseWakesOneWaiter) {
  constexpr size_t kPlaces = 4;
  constexpr size_t kContenders = 30;
  int transactions = 0;
  const conclave::Client a = process("a").NewClient([&transactions](const CallRecord& call) {
    if (call.method == "/etcdserverpb.KV/Txn") ++transactions;
  });
  std::vector<Waiting<Hold>> contenders;
  for (size_t i = 0; i < kContenders; ++i) {
    contenders.emplace_back(Semaphore(a, "pool", kPlaces).Acquire());
    Run(Milliseconds(500));
  }
  // A waiter that leaves lets none in.
  transactions = 0;
  contenders[kContenders - 2].Cancel();
  Run(Seconds(1));
  EXPECT_EQ(transactions, 0);
  // The newest holder releases each time, so three old ones stay.
  for (size_t next = kPlaces; next < kContenders - 2; ++next) {
    ASSERT_FALSE(contenders[next].done());
    transactions = 0;
    ASSERT_TRUE(Await(contenders[next - 1].result()->Release()).ok());
    Run(Seconds(1));
    ASSERT_TRUE(contenders[next].done());
    EXPECT_EQ(transactions, 1);
  }
}

TEST_F(AvailabilityTest, WaitingForALockIgnoresAShortTimeLimit) {
  const conclave::Client hasty = client("a").WithTimeout(std::chrono::milliseconds(0));
  EXPECT_TRUE(Await(Mutex(hasty, "lock").Lock()).ok());
  EXPECT_TRUE(Await(Barrier(hasty, "gate").Pass()).ok());
}

TEST_F(AvailabilityTest, ACancelledCampaignDoesNotHarmTheNextOneOfItsSession) {
  const conclave::Client a = client("a");
  std::optional<Session> session = *Await(a.OpenSession({.ttl = std::chrono::minutes(10)}));
  ASSERT_TRUE(Await(a.Put("alive", "", {.lease = session->lease()})).ok());
  CutOff("a", /*answers=*/true, /*requests=*/false);
  EXPECT_FALSE(Await(conclave::Election(a, kName, {.session = session})
                         .Campaign()
                         .WithTimeout(std::chrono::milliseconds(500)))
                   .ok());
  Heal();
  Run(Seconds(5));
  EXPECT_TRUE(Keys().empty());
  {
    const absl::StatusOr<Hold> lead =
        Await(conclave::Election(a, kName, {.session = session}).Campaign());
    ASSERT_TRUE(lead.ok()) << lead.status();
    Run(Seconds(20));
    EXPECT_TRUE(HoldsInStore(*lead));
  }
  session.reset();
  Run(Seconds(5));
  EXPECT_FALSE(Await(a.Get("alive"))->has_value());
}

TEST_F(AvailabilityTest, ASemaphoreNeedsAPlace) {
  EXPECT_TRUE(absl::IsInvalidArgument(Await(Semaphore(client("a"), "pool", 0).Acquire()).status()));
}

TEST_F(AvailabilityTest, ManyProcessesUpdateOneKey) {
  constexpr int kProcesses = 10;
  constexpr int kUpdates = 5;
  std::vector<Waiting<Written>> updates;
  for (int i = 0; i < kProcesses; ++i) {
    const conclave::Client counter = client("counter " + std::to_string(i));
    for (int j = 0; j < kUpdates; ++j) {
      updates.emplace_back(counter.Update("n", [](const std::optional<KeyValue>& now) {
        return std::to_string(now ? std::stoi(now->value) + 1 : 1);
      }));
    }
  }
  Run(Seconds(10));
  for (Waiting<Written>& update : updates) {
    ASSERT_TRUE(update.done());
    EXPECT_TRUE(update.result().ok()) << update.result().status();
  }
  EXPECT_EQ(Await(client("a").Get("n"))->value_or(KeyValue()).value,
            std::to_string(kProcesses * kUpdates));
}

}  // namespace
}  // namespace conclave::sim
