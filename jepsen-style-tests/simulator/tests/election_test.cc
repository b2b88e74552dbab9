// Each known way in which elections over leases have been wrong, made to happen: candidates that
// lose their session or their key, answers that are lost, processes that sleep.
#include <algorithm>
#include <vector>

#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

TEST_F(ElectionTest, OneLeadsAndTheNextFollows) {
  Hold first = Lead("a");
  Waiting<Hold> second = Stand("b");
  EXPECT_TRUE(first.Holds());
  EXPECT_FALSE(second.done());
  ASSERT_TRUE(Await(first.Release()).ok());
  EXPECT_FALSE(first.Holds());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }, Seconds(1)));
  ASSERT_TRUE(second.result().ok()) << second.result().status();
  EXPECT_GT(second.result()->fence().token, first.fence().token);
}

TEST_F(ElectionTest, ACandidateWhoseLeaseEndsStandsAgain) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  const KeyValue lost = Keys().at(1);
  // By another process, as an operator may.
  Revoke(lost.lease);
  ASSERT_TRUE(RunUntil([&] { return Keys().size() == 2; }));
  EXPECT_NE(Keys().at(1).lease, lost.lease);
  EXPECT_FALSE(second.done());
  ASSERT_TRUE(Await(leader.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  EXPECT_TRUE(second.result()->Holds());
}

// Its lease is there, and its key is refused.
TEST_F(ElectionTest, ACandidateWaitsForSpaceInItsSession) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Session> session = Await(a.OpenSession({.ttl = kTtl}));
  ASSERT_TRUE(session.ok()) << session.status();
  SetOutOfSpace(true);
  Waiting<Hold> leader(conclave::Election(a, kName, {.session = *session}).Campaign());
  Run(3 * kTtl);
  EXPECT_FALSE(leader.done());
  SetOutOfSpace(false);
  ASSERT_TRUE(RunUntil([&] { return leader.done(); }, Seconds(2)));
  EXPECT_TRUE(leader.result()->Holds());
}

TEST_F(ElectionTest, NobodyLeadsWhoseOwnKeyIsGoneToo) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  const std::vector<KeyValue> keys = Keys();
  Txn both;
  both.Then(DeleteOp(keys.at(0).key)).Then(DeleteOp(keys.at(1).key));
  const auto deleted = Await(client("admin").Commit(both));
  ASSERT_TRUE(deleted.ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  // It has stood again.
  EXPECT_GT(second.result()->fence().token, deleted->revision);
  EXPECT_TRUE(HoldsInStore(*second.result()));
}

TEST_F(ElectionTest, ACancelledCampaignLeavesNoKey) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  second.Cancel();
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  EXPECT_TRUE(absl::IsCancelled(second.result().status())) << second.result().status();
  EXPECT_TRUE(RunUntil([&] { return Keys().size() == 1; }, Seconds(3)));
  EXPECT_TRUE(leader.Holds());
}

TEST_F(ElectionTest, AReleaseIsRepeatedUntilTheKeyIsGone) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Session> session = Await(a.OpenSession({.ttl = std::chrono::minutes(10)}));
  ASSERT_TRUE(session.ok()) << session.status();
  const conclave::Election election(a, kName, {.session = *session});
  absl::StatusOr<Hold> first = Await(election.Campaign());
  ASSERT_TRUE(first.ok()) << first.status();
  CutOff("a", /*answers=*/true, /*requests=*/true);
  EXPECT_FALSE(Await(first->Release()).ok());
  EXPECT_FALSE(first->Holds());
  { const Hold gone = *std::move(first); }
  Run(Seconds(20));
  EXPECT_EQ(Keys().size(), 1u);
  Heal();
  ASSERT_TRUE(RunUntil([&] { return Keys().empty(); }));
  // What is left of the release does nothing to the next key of that name.
  const absl::StatusOr<Hold> second = Await(election.Campaign());
  ASSERT_TRUE(second.ok()) << second.status();
  Run(Seconds(20));
  EXPECT_TRUE(second->Holds());
  EXPECT_TRUE(HoldsInStore(*second));
}

TEST_F(ElectionTest, TheObserverNamesTheOlderOfTwoWhoComeAtOnce) {
  const conclave::Election election = Election("watcher");
  Observer observer = election.Observe();
  absl::StatusOr<Leadership> now = Await(observer.Next());
  ASSERT_TRUE(now.ok()) << now.status();
  EXPECT_FALSE(now->leader.has_value());
  process("watcher").Pause();
  const Hold leader = Lead("z");
  const Waiting<Hold> second = Stand("b");
  process("watcher").Resume();
  now = Await(observer.Next());
  ASSERT_TRUE(now.ok() && now->leader.has_value()) << now.status();
  EXPECT_EQ(now->leader->value, "z");
}

TEST_F(ElectionTest, TheObserverSaysThatNobodyIsLeft) {
  const Hold leader = Lead("a");
  Observer observer = Election("watcher").Observe();
  absl::StatusOr<Leadership> now = Await(observer.Next());
  ASSERT_TRUE(now.ok() && now->leader.has_value()) << now.status();
  ASSERT_TRUE(Await(leader.Release()).ok());
  now = Await(observer.Next());
  ASSERT_TRUE(now.ok()) << now.status();
  EXPECT_FALSE(now->leader.has_value());
  EXPECT_EQ(now->candidates, 0);
}

TEST_F(ElectionTest, CompactedHistoryChangesNothing) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  Observer observer = Election("watcher").Observe();
  ASSERT_TRUE(Await(observer.Next()).ok());
  const conclave::Client admin = client("admin");
  int64_t revision = 0;
  for (int i = 0; i < 20; ++i) revision = Await(admin.Put("other", "x"))->revision;
  wire::CompactionRequest compaction;
  compaction.set_revision(revision);
  ASSERT_TRUE(Await(admin.Call("/etcdserverpb.KV/Compact", compaction.SerializeAsString())).ok());
  // Every watch begins anew.
  for (size_t i = 0; i < world().size(); ++i) {
    world().EndMember(i, EndOfProcess::kKill);
    Run(Seconds(3));
    world().StartMember(i);
    Run(Seconds(3));
  }
  EXPECT_TRUE(leader.Holds());
  EXPECT_FALSE(second.done());
  ASSERT_TRUE(Await(leader.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  const absl::StatusOr<Leadership> now = Await(observer.Next());
  ASSERT_TRUE(now.ok() && now->leader.has_value()) << now.status();
  EXPECT_EQ(now->leader->value, "b");
}

TEST_F(ElectionTest, ANewValueChangesNeitherOwnerNorToken) {
  const Hold leader = Lead("a");
  const Waiting<Hold> second = Stand("b");
  ASSERT_TRUE(Await(leader.SetValue("elsewhere")).ok());
  const auto now = Await(Election("c").Leader());
  ASSERT_TRUE(now.ok() && now->has_value());
  EXPECT_EQ((*now)->value, "elsewhere");
  EXPECT_EQ((*now)->fence, leader.fence());
  EXPECT_TRUE(leader.Holds());
}

TEST_F(ElectionTest, ALeaderWhoseKeyIsDeletedIsLost) {
  const Hold leader = Lead("a");
  const Waiting<void> lost(leader.Lost());
  Waiting<Hold> second = Stand("b");
  Delete(leader.fence().key);
  EXPECT_TRUE(RunUntil([&] { return lost.done(); }, Seconds(1)));
  EXPECT_FALSE(leader.Holds());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }, Seconds(1)));
  EXPECT_TRUE(second.result()->Holds());
}

TEST_F(ElectionTest, ChangesOfTheStoresLeaderMoveNoLeadership) {
  const Hold leader = Lead("a");
  const Waiting<void> lost(leader.Lost());
  const Waiting<Hold> second = Stand("b");
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(RunUntil([&] { return world().leader() != nullptr; }));
    const size_t killed = world().leader()->id().value() - 1;
    world().EndMember(killed, EndOfProcess::kKill);
    Run(Seconds(3));
    world().StartMember(killed);
    Run(Seconds(2));
    EXPECT_FALSE(lost.done());
  }
  EXPECT_FALSE(second.done());
  EXPECT_TRUE(leader.Holds());
  const auto put = Await(leader.Put("cursor", "1"));
  EXPECT_TRUE(put.ok()) << put.status();
}

TEST_F(ElectionTest, ALeaderThatSleptKnowsThatItsTimeIsOver) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  process("a").Pause();
  Run(3 * kTtl);
  ASSERT_TRUE(second.done());
  EXPECT_TRUE(second.result()->Holds());
  // Nothing of it has run yet.
  EXPECT_FALSE(leader.Holds());
  process("a").Resume();
  const auto put = Await(leader.Put("cursor", "1"));
  EXPECT_TRUE(absl::IsFailedPrecondition(put.status())) << put.status();
  EXPECT_TRUE(second.result()->Holds());
}

TEST_F(ElectionTest, WhoComesAgainWaitsForItsOldKey) {
  auto killed = std::make_unique<Hold>(Lead("a"));
  const int64_t old_token = killed->fence().token;
  process("a").Kill();
  const Instant begun = world().scheduler().Now();
  const absl::StatusOr<Hold> again = Await(Election("a2").Campaign());
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_GT(again->fence().token, old_token);
  EXPECT_GE(world().scheduler().Now() - begun, kTtl - Seconds(4));
  EXPECT_EQ(Keys().size(), 1u);
}

TEST_F(ElectionTest, ALostAnswerLeavesOnePlaceInTheQueue) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Session> session = Await(a.OpenSession({.ttl = std::chrono::minutes(10)}));
  ASSERT_TRUE(session.ok());
  CutOff("a", /*answers=*/true, /*requests=*/false);
  Waiting<Hold> campaign(conclave::Election(a, kName, {.session = *session}).Campaign());
  Run(Seconds(4));
  EXPECT_FALSE(campaign.done());
  EXPECT_EQ(Keys().size(), 1u);
  const int64_t token = Keys().at(0).create_revision;
  Heal();
  ASSERT_TRUE(RunUntil([&] { return campaign.done(); }));
  ASSERT_TRUE(campaign.result().ok()) << campaign.result().status();
  EXPECT_EQ(campaign.result()->fence().token, token);
  EXPECT_EQ(Keys().size(), 1u);
}

TEST_F(ElectionTest, AKeyThatArrivesAfterTheEndDoesNotStay) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Session> session = Await(a.OpenSession({.ttl = std::chrono::minutes(10)}));
  ASSERT_TRUE(session.ok());
  CutOff("a", /*answers=*/false, /*requests=*/true);
  Waiting<Hold> campaign(conclave::Election(a, kName, {.session = *session}).Campaign());
  Run(Milliseconds(500));
  campaign.Cancel();
  ASSERT_TRUE(RunUntil([&] { return campaign.done(); }));
  EXPECT_TRUE(Keys().empty());
  Heal();
  Run(Seconds(20));
  EXPECT_TRUE(Keys().empty());
  EXPECT_EQ(session->state(), SessionState::kLive);
}

TEST_F(ElectionTest, WhoWaitedForAKeyThatGoesWaitsForTheOneBefore) {
  const Hold leader = Lead("a");
  Waiting<Hold> second = Stand("b");
  Waiting<Hold> third = Stand("c");
  Delete(Keys().at(1).key);
  Run(Seconds(3));
  EXPECT_FALSE(third.done());
  ASSERT_TRUE(Await(leader.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return third.done(); }));
  EXPECT_TRUE(third.result()->Holds());
  EXPECT_FALSE(second.done());
}

TEST_F(ElectionTest, OneSessionStandsOnce) {
  const conclave::Client a = client("a");
  const absl::StatusOr<Session> session = Await(a.OpenSession());
  ASSERT_TRUE(session.ok());
  const absl::StatusOr<Hold> hold =
      Await(conclave::Election(a, kName, {.session = *session}).Campaign());
  ASSERT_TRUE(hold.ok()) << hold.status();
  const absl::StatusOr<Hold> twice =
      Await(conclave::Election(a, kName, {.session = *session}).Campaign());
  EXPECT_TRUE(absl::IsFailedPrecondition(twice.status())) << twice.status();
  EXPECT_TRUE(hold->Holds());
}

TEST_F(ElectionTest, AChangeOfLeaderWakesOneCandidate) {
  constexpr int kCandidates = 100;
  const Hold leader = Lead("a");
  int transactions = 0;
  std::vector<Waiting<Hold>> waiting;
  for (int i = 0; i < kCandidates; ++i) {
    const conclave::Client candidate =
        process("candidate " + std::to_string(i)).NewClient([&](const CallRecord& call) {
          if (call.method == "/etcdserverpb.KV/Txn") ++transactions;
        });
    waiting.emplace_back(conclave::Election(candidate, kName, {}).Campaign());
  }
  Run(Seconds(5));
  EXPECT_EQ(Keys().size(), kCandidates + 1u);
  transactions = 0;
  ASSERT_TRUE(Await(leader.Release()).ok());
  Run(Seconds(2));
  const auto lead = [](const Waiting<Hold>& one) { return one.done(); };
  EXPECT_EQ(std::count_if(waiting.begin(), waiting.end(), lead), 1);
  EXPECT_EQ(transactions, 1);
}

TEST_F(ElectionTest, ASessionInDoubtMayComeBack) {
  const Hold leader = Lead("a");
  const Waiting<Hold> second = Stand("b");
  CutOff("a", /*answers=*/true, /*requests=*/true);
  Run(Seconds(8));
  // A new leader of the store gives every lease its whole time again.
  const size_t killed = world().leader()->id().value() - 1;
  world().EndMember(killed, EndOfProcess::kKill);
  Run(Seconds(4));
  EXPECT_FALSE(leader.Holds());
  Heal();
  ASSERT_TRUE(RunUntil([&] { return leader.Holds(); }, Seconds(10)));
  EXPECT_FALSE(second.done());
  EXPECT_TRUE(HoldsInStore(leader));
}

}  // namespace
}  // namespace conclave::sim
