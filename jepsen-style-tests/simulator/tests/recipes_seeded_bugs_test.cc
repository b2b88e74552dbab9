// The seeded bugs of elections that no checker of a workload sees, each with it and without it.
#include <memory>

#include "base/with_seeded_bug.h"
#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

class RecipesSeededBugsTest : public ElectionTest {
 protected:
  // The last keepalive is answered late; then the process sleeps until its lease has just ended.
  bool BelievesAfterTheEnd() {
    const absl::StatusOr<Session> session = Await(client("e").OpenSession({.ttl = kTtl}));
    EXPECT_TRUE(session.ok()) << session.status();
    const Instant opened = world().scheduler().Now();
    Run(kTtl / 3 - Milliseconds(100));
    for (size_t i = 0; i < world().size(); ++i) {
      world().network().Clog(world().member(i).end(), process("e").end(),
                             world().scheduler().Now() + Milliseconds(1050));
    }
    Run(Seconds(2));
    EXPECT_EQ(session->state(), SessionState::kLive);
    process("e").Pause();
    Run(opened + kTtl / 3 + kTtl + Milliseconds(700) - world().scheduler().Now());
    const bool ended = world().lease_ends().back().lease == session->lease();
    const bool believes = session->state() == SessionState::kLive;
    process("e").Resume();
    return ended && believes;
  }

  // The response that grants the leadership arrives while the process sleeps past its lease.
  bool LeadsAfterSleep() {
    const conclave::Client g = client("g");
    const absl::StatusOr<Session> session = Await(g.OpenSession({.ttl = std::chrono::seconds(2)}));
    EXPECT_TRUE(session.ok()) << session.status();
    for (size_t i = 0; i < world().size(); ++i) {
      world().network().Clog(world().member(i).end(), process("g").end(),
                             world().scheduler().Now() + Milliseconds(400));
    }
    Waiting<Hold> leader(conclave::Election(g, kName, {.session = *session}).Campaign());
    Run(Milliseconds(300));
    process("g").Pause();
    EXPECT_EQ(Keys().size(), 1U);
    Run(Seconds(4));
    EXPECT_EQ(Keys().size(), 0U);
    process("g").Resume();
    EXPECT_TRUE(RunUntil([&] { return leader.done(); }));
    return leader.result().ok();
  }

  // Keys that are left long after a release that nobody could answer.
  size_t KeysAfterLostRelease() {
    const conclave::Client a = client("a");
    const absl::StatusOr<Session> session = Await(a.OpenSession({.ttl = std::chrono::minutes(10)}));
    EXPECT_TRUE(session.ok()) << session.status();
    {
      const absl::StatusOr<Hold> hold =
          Await(conclave::Election(a, kName, {.session = *session}).Campaign());
      EXPECT_TRUE(hold.ok()) << hold.status();
      CutOff("a", /*answers=*/true, /*requests=*/true);
    }
    Run(Seconds(10));
    Heal();
    Run(Seconds(20));
    return Keys().size();
  }

  bool ObserverHearsOfTheEnd() {
    const Hold leader = Lead("b");
    Observer observer = Election("watcher").Observe();
    EXPECT_TRUE(Await(observer.Next()).ok());
    EXPECT_TRUE(Await(leader.Release()).ok());
    const Waiting<Leadership> next(observer.Next());
    return RunUntil([&] { return next.done(); }, Seconds(5));
  }

  bool LeadsOnceThereIsRoom() {
    SetOutOfSpace(true);
    Waiting<Hold> leader(Election("f").Campaign());
    Run(Seconds(20));
    SetOutOfSpace(false);
    return RunUntil([&] { return leader.done(); }, Seconds(2)) && leader.result().ok();
  }

  size_t CandidatesAfterLostSession() {
    const Hold leader = Lead("c");
    const Waiting<Hold> second = Stand("d");
    Revoke(Keys().at(1).lease);
    Run(Seconds(5));
    return Keys().size();
  }
};

TEST_F(RecipesSeededBugsTest, HorizonFromAnswer) {
  EXPECT_FALSE(BelievesAfterTheEnd());
  const WithSeededBug bug(SeededBug::kHorizonFromAnswer);
  EXPECT_TRUE(BelievesAfterTheEnd());
}

TEST_F(RecipesSeededBugsTest, SessionNotLookedAt) {
  EXPECT_FALSE(LeadsAfterSleep());
  const WithSeededBug bug(SeededBug::kSessionNotLookedAt);
  EXPECT_TRUE(LeadsAfterSleep());
}

TEST_F(RecipesSeededBugsTest, ReleaseNotRepeated) {
  EXPECT_EQ(KeysAfterLostRelease(), 0u);
  const WithSeededBug bug(SeededBug::kReleaseNotRepeated);
  EXPECT_EQ(KeysAfterLostRelease(), 1u);
}

TEST_F(RecipesSeededBugsTest, SpaceNotWaitedFor) {
  EXPECT_TRUE(LeadsOnceThereIsRoom());
  const WithSeededBug bug(SeededBug::kSpaceNotWaitedFor);
  EXPECT_FALSE(LeadsOnceThereIsRoom());
}

TEST_F(RecipesSeededBugsTest, DeadLeaderObserved) {
  EXPECT_TRUE(ObserverHearsOfTheEnd());
  const WithSeededBug bug(SeededBug::kDeadLeaderObserved);
  EXPECT_FALSE(ObserverHearsOfTheEnd());
}

TEST_F(RecipesSeededBugsTest, CampaignOutlivesSession) {
  EXPECT_EQ(CandidatesAfterLostSession(), 2u);
  const WithSeededBug bug(SeededBug::kCampaignOutlivesSession);
  EXPECT_EQ(CandidatesAfterLostSession(), 1u);
}

}  // namespace
}  // namespace conclave::sim
