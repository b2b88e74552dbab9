// Step-downs and the watchdog: the next candidate leads only after the leader has resigned, or
// after all the time that the leader was promised.
#include <chrono>
#include <optional>

#include "client/recipes/place.h"
#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

class StepDownTest : public ElectionTest {
 protected:
  // Checks that a leader that ignores the stop request keeps its time, and gets no more.
  void ExpectTakeoverAtDeadline(const Hold& leader, const Waiting<Hold>& next) {
    const Duration left = leader.TimeLeft();
    ASSERT_GT(left, kTtl / 2);
    Run(left - Milliseconds(1));
    EXPECT_TRUE(leader.Holds());
    EXPECT_FALSE(next.done());
    Run(Milliseconds(3));
    EXPECT_FALSE(leader.Holds());
    EXPECT_TRUE(RunUntil([&] { return next.done(); }, Seconds(1)));
    EXPECT_TRUE(absl::IsFailedPrecondition(Await(leader.Put("cursor", "stale")).status()));
  }
};

TEST_F(StepDownTest, NextCandidateLeadsOnceTheLeaderResigns) {
  const Hold leader = Lead("a");
  Waiting<Hold> next = Stand("b");
  Waiting<std::optional<Candidate>> request(Election("admin").StepDown());
  ASSERT_TRUE(Await(leader.StopRequested(), Seconds(1)).ok());
  Run(Seconds(3));
  EXPECT_FALSE(next.done() || request.done());
  EXPECT_TRUE(Await(leader.Put("cursor", "last")).ok());
  EXPECT_TRUE(Await(leader.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return next.done() && request.done(); }, Seconds(1)));
  EXPECT_EQ(request.result().value().value().fence, leader.fence());
  const Waiting<void> next_stops(next.result()->StopRequested());
  Run(3 * kTtl);
  EXPECT_FALSE(next_stops.done());
  EXPECT_EQ(Keys().size(), 1);
}

TEST_F(StepDownTest, LeaderIsRenewedForItsGracePeriodAndNoLonger) {
  const Hold leader = Await(Election("a").CampaignWith({.grace = 6 * kTtl})).value();
  const Waiting<Hold> next = Stand("b");
  const Waiting<std::optional<Candidate>> request(Election("admin").StepDown());
  ASSERT_TRUE(Await(leader.StopRequested()).ok());
  EXPECT_TRUE(leader.ShouldStop());
  Run(6 * kTtl - Seconds(1));
  EXPECT_GT(leader.TimeLeft(), Seconds(9));
  Run(Seconds(2));
  ExpectTakeoverAtDeadline(leader, next);
}

TEST_F(StepDownTest, LeaderThatIsForcedOutLosesAtItsDeadline) {
  const Hold leader = Lead("a");
  const Waiting<Hold> next = Stand("b");
  const Waiting<std::optional<Candidate>> request(Election("admin").ForceStepDown());
  ASSERT_TRUE(Await(leader.StopRequested()).ok());
  ExpectTakeoverAtDeadline(leader, next);
}

TEST_F(StepDownTest, SharedSessionKeepsItsOtherKeys) {
  const conclave::Client a = client("a");
  const auto session = Await(a.OpenSession({.ttl = kTtl})).value();
  ASSERT_TRUE(Await(a.Put("other", "", {.lease = session.lease()})).ok());
  const Hold leader = Await(conclave::Election(a, kName, {.session = session}).Campaign()).value();
  const Waiting<Hold> next = Stand("b");
  leader.RequestStop();
  ExpectTakeoverAtDeadline(leader, next);
  Run(3 * kTtl);
  EXPECT_TRUE(Await(a.Get("other")).value().has_value());
}

TEST_F(StepDownTest, RequestReachesALeaderThatWasDisconnected) {
  const Hold leader = Await(Election("a", {.ttl = std::chrono::minutes(10)}).Campaign()).value();
  const Waiting<void> stops(leader.StopRequested());
  CutOff("a", /*answers=*/true, /*requests=*/true);
  const Waiting<std::optional<Candidate>> request(Election("admin").StepDown());
  Run(Seconds(30));
  EXPECT_FALSE(stops.done());
  Heal();
  EXPECT_TRUE(RunUntil([&] { return stops.done(); }, Seconds(30)));
}

TEST_F(StepDownTest, ReturnsNoCandidateWithoutALeader) {
  EXPECT_FALSE(Await(Election("admin").StepDown()).value().has_value());
}

TEST_F(StepDownTest, RejectsTheLeaderOfALongerName) {
  const Hold leader = Lead("a");
  const auto former = Await(conclave::Election(client("admin"), "jobs").StepDown());
  EXPECT_TRUE(absl::IsFailedPrecondition(former.status())) << former.status();
}

TEST_F(StepDownTest, SlowGrantCausesNoStopRequest) {
  const conclave::Client a = client("a");
  ASSERT_TRUE(Await(a.Get("connect")).ok());
  for (size_t i = 0; i < world().size(); ++i) {
    world().network().Clog(world().member(i).end(), process("a").end(),
                           world().scheduler().Now() + Milliseconds(3600));
  }
  const Hold leader = Await(conclave::Election(a, kName).Campaign()).value();
  const Waiting<void> stops(leader.StopRequested());
  Run(kTtl);
  EXPECT_FALSE(stops.done());
}

TEST_F(StepDownTest, WatchdogFiresOnlyWithoutProgress) {
  const Hold leader = Lead("a");
  const Waiting<Hold> next = Stand("b");
  const Waiting<void> stops(leader.StopRequested());
  for (int i = 0; i < 30; ++i) {
    leader.ResetWatchdog(std::chrono::seconds(1));
    Run(Milliseconds(900));
  }
  leader.ResetWatchdog(std::chrono::seconds(0));
  Run(2 * kTtl);
  leader.ResetWatchdog(std::chrono::hours(1));
  Run(kTtl);
  EXPECT_FALSE(stops.done());
  leader.ResetWatchdog(std::chrono::seconds(1));
  ASSERT_TRUE(RunUntil([&] { return stops.done(); }, Milliseconds(1100)));
  leader.ResetWatchdog(std::chrono::hours(1));  // too late
  ExpectTakeoverAtDeadline(leader, next);
}

TEST_F(StepDownTest, WatchdogOptionCountsFromTheElection) {
  const Hold first = Lead("a");
  Waiting<Hold> second(Election("b").CampaignWith({.watchdog = std::chrono::seconds(2)}));
  Run(3 * kTtl);
  ASSERT_TRUE(Await(first.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  Run(Milliseconds(1900));
  EXPECT_FALSE(second.result()->ShouldStop());
  Run(Milliseconds(200));
  EXPECT_TRUE(second.result()->ShouldStop());
}

TEST_F(StepDownTest, LeaseIsRenewedOnlyWithinTheWindow) {
  const Hold leader = Lead("a");
  leader.shared()->RenewFor(Seconds(1));
  Run(Seconds(6));
  EXPECT_LT(leader.TimeLeft(), kTtl - Seconds(5));  // the window ended 5 s ago
  leader.shared()->RenewFor(Seconds(1));
  Run(Seconds(1));
  EXPECT_GT(leader.TimeLeft(), Seconds(8));
  Run(kTtl + Seconds(1));
  EXPECT_TRUE(Keys().empty());
}

}  // namespace
}  // namespace conclave::sim
