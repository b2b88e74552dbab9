// What the stages around the core owe it (rules R1 and R2 of core.h, and what RecoveredState says),
// and what it must not be asked to believe. It ends the process rather than go on from a state that
// nobody can vouch for, and where it can set things right it does.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "raft/core/core.h"
#include "raft/core/state.h"

namespace conclave::raft {
namespace {

using testing::ExitedWithCode;

constexpr NodeId kSelf{1}, kOther{2}, kThird{3};
constexpr Instant kNow{Seconds(10)};

RecoveredState Fresh() {
  RecoveredState recovered;
  recovered.configuration.voters = {kSelf, kOther, kThird};
  return recovered;
}

// A log that starts after (index, term), which the state machine holds.
RecoveredState StartsAfter(uint64_t index, uint64_t term) {
  RecoveredState recovered = Fresh();
  recovered.hard_state = {Term(term), kNoNode};
  recovered.snapshot_index = recovered.applied = LogIndex(index);
  recovered.snapshot_term = Term(term);
  return recovered;
}

Entry Command(uint64_t index, uint64_t term) {
  return {Term(term), LogIndex(index), EntryKind::kCommand, Bytes::Copy("x")};
}

AppendRequest Appending(uint64_t commit, std::vector<Entry> entries) {
  AppendRequest request;
  request.prev_index = entries.front().index.Prev();
  request.commit = LogIndex(commit);
  request.entries = std::move(entries);
  return request;
}

class ContractTest : public testing::Test {
 protected:
  void Hear(const MessageBody& body, uint64_t term = 1) {
    core_.Step(kNow, Received{{kOther, kSelf, Term(term), body}});
  }

  Core core_{{.id = kSelf}, Fresh(), /*seed=*/1, kNow};
};

class ContractDeathTest : public ContractTest {};

// ---- The rules of core.h. ----

TEST_F(ContractDeathTest, TimeNeverGoesBack) {
  core_.Step(kNow, Woke{});
  EXPECT_DEATH(core_.Step(kNow - Milliseconds(1), Woke{}), "CHECK.now >= state.now");
}

TEST_F(ContractDeathTest, R1OnlyAWriteThatWasHandedOutBecomesDurable) {
  Hear(Appending(0, {Command(1, 1)}));
  EXPECT_DEATH(core_.Step(kNow, Appended{WriteId(1)}), "CHECK.write <= state.last_write");
  core_.Step(kNow, Appended{core_.TakeOutput().append->write});
  EXPECT_EQ(core_.durable(), LogIndex(1));
}

TEST_F(ContractDeathTest, R2OnlyWhatWasHandedOutIsApplied) {
  Hear(Appending(1, {Command(1, 1)}));
  core_.Step(kNow, Appended{core_.TakeOutput().append->write});
  EXPECT_DEATH(core_.Step(kNow, Applied{LogIndex(1)}), "CHECK.index <= state.handed_to_apply");
  ASSERT_EQ(core_.TakeOutput().apply.size(), 1u);
  core_.Step(kNow, Applied{LogIndex(1)});
  EXPECT_EQ(core_.applied(), LogIndex(1));
}

TEST_F(ContractDeathTest, R2AStateIsInstalledAfterItWasHandedOut) {
  core_.Step(kNow, SnapshotFetched{{LogIndex(9), Term(1), Fresh().configuration}});
  EXPECT_TRUE(core_.log_starts_anew());
  EXPECT_DEATH(core_.Step(kNow, Applied{LogIndex(9)}), "install_snapshot");
  EXPECT_EQ(core_.TakeOutput().install_snapshot->index, LogIndex(9));
  core_.Step(kNow, Applied{LogIndex(9)});
  EXPECT_TRUE(core_.log_starts_anew()) << "the log does not say so yet";
  EXPECT_EQ(core_.TakeOutput().append->reset->index, LogIndex(9));
  EXPECT_FALSE(core_.log_starts_anew());
}

TEST_F(ContractDeathTest, AMessageIsForThisMemberAndFromAnother) {
  EXPECT_DEATH(core_.Step(kNow, Received{{kOther, kThird, Term(1), TimeoutNow{}}}), "wrong member");
  EXPECT_DEATH(core_.Step(kNow, Received{{kSelf, kSelf, Term(1), TimeoutNow{}}}), "wrong member");
}

TEST_F(ContractDeathTest, EachReadHasANumberOfItsOwn) {
  Hear(Heartbeat{});
  core_.Step(kNow, ReadRequested{ReadId(7)});
  EXPECT_DEATH(core_.Step(kNow, ReadRequested{ReadId(7)}), "a read id was used twice");
}

// ---- What a core is started with. ----

void Start(const CoreConfig& config, const RecoveredState& recovered) {
  Core core(config, recovered, /*seed=*/1, kNow);
}

TEST(StartDeathTest, AConfigurationMakesSense) {
  EXPECT_DEATH(Start({}, Fresh()), "config.id != kNoNode");
  EXPECT_DEATH(Start({.id = kSelf, .heartbeat_interval = Seconds(1)}, Fresh()), "heartbeat");
  EXPECT_DEATH(Start({.id = kSelf, .append_entries_max = 0}, Fresh()), "append_entries_max");
  EXPECT_DEATH(Start({.id = kSelf}, RecoveredState{}), "voters");
}

TEST(StartDeathTest, WhatWasRecoveredFitsTogether) {
  RecoveredState ahead = Fresh();
  ahead.applied = LogIndex(1);
  EXPECT_DEATH(Start({.id = kSelf}, ahead), "commit <= log.last_index");
  RecoveredState gap = Fresh();
  gap.hard_state.term = Term(1);
  gap.entries = {Command(2, 1)};
  EXPECT_DEATH(Start({.id = kSelf}, gap), "entry.index == last_index");
}

// The log of a crash in the middle of an installation is dropped, so it has nothing to keep.
TEST(StartDeathTest, ALogThatIsToStartAnewHasNoEntries) {
  RecoveredState recovered = StartsAfter(5, 2);
  recovered.reset_log = true;
  recovered.entries = {Command(6, 2)};
  EXPECT_DEATH(Start({.id = kSelf}, recovered), "log.last_index.. == log.start");
}

TEST(StartDeathTest, ATermBehindTheLogIsOneOnlyInTheMiddleOfAnInstallation) {
  RecoveredState recovered = StartsAfter(5, 3);
  recovered.hard_state = {Term(1), kOther};
  EXPECT_DEATH(Start({.id = kSelf}, recovered), "recovered.reset_log");
}

// The state came from a leader whose term this member had not written yet when it crashed. It
// enters that term, in which it has not voted, before anything else.
TEST(StartTest, InTheMiddleOfAnInstallationTheTermIsCaughtUpWith) {
  RecoveredState recovered = StartsAfter(5, 3);
  recovered.hard_state = {Term(1), kOther};
  recovered.reset_log = true;
  Core core({.id = kSelf}, recovered, /*seed=*/1, kNow);
  EXPECT_EQ(core.term(), Term(3));
  EXPECT_EQ(core.Status().vote, kNoNode);
  const Output output = core.TakeOutput();
  ASSERT_TRUE(output.append.has_value());
  EXPECT_EQ(output.append->hard_state, (HardState{Term(3), kNoNode}));
  EXPECT_EQ(output.append->reset, (LogStart{LogIndex(5), Term(3), Fresh().configuration}));
  EXPECT_TRUE(output.append->entries.empty());
}

// ---- What the machine betrays, not our own code: the process ends without a core file. ----

// The leader says only what this member has acknowledged, so its disk was exchanged behind its
// back. To fill it up as if it had never held anything would take a promise back. But one message
// may be wrong: it is said again if it is true.
TEST_F(ContractDeathTest, AcknowledgedEntriesThatAreGoneEndTheProcess) {
  const Heartbeat claim{.commit = LogIndex(3), .round = 0, .everywhere = {}};
  Hear(claim);
  const Output output = core_.TakeOutput();
  ASSERT_EQ(output.refused.size(), 1u);
  EXPECT_EQ(output.refused[0].from, kOther);
  EXPECT_EXIT(Hear(claim), ExitedWithCode(1), "has lost log entries that it acknowledged");
  EXPECT_EQ(core_.last_index(), LogIndex(0));
}

// Until it is known which of the two is wrong, this member's log may lack what it has promised.
TEST_F(ContractTest, WhoMayHaveLostEntriesDoesNotVoteForAWhile) {
  const auto asked_in = [this](uint64_t term, Instant when) {
    const VoteRequest request{.last_index = LogIndex(9), .last_term = Term(1)};
    core_.Step(when, PeerUnreachable{kOther});
    core_.Step(when, Received{{kThird, kSelf, Term(term), request}});
    const Output output = core_.TakeOutput();
    return std::get<VoteResponse>(output.append->after_durable.at(0).body).granted;
  };
  Hear(Heartbeat{.commit = LogIndex(3), .round = 0, .everywhere = {}});
  EXPECT_FALSE(asked_in(2, kNow + Seconds(1)));
  core_.Step(kNow + Milliseconds(2999), Woke{});
  EXPECT_EQ(core_.Status().role, RoleName::kFollower) << "nor does it campaign";
  EXPECT_TRUE(asked_in(3, kNow + Seconds(4))) << "nobody has said it again";
}

TEST_F(ContractDeathTest, AConfigurationOfItsOwnLogThatCannotBeReadEndsTheProcess) {
  RecoveredState recovered = Fresh();
  recovered.hard_state.term = Term(1);
  recovered.entries = {Command(1, 1)};
  recovered.entries[0].kind = EntryKind::kConfiguration;
  EXPECT_EXIT(Start({.id = kSelf}, recovered), ExitedWithCode(1),
              "cannot parse a configuration entry in the log");
}

// ---- What no sound member can have said. It changes nothing. ----

class RefusalTest : public ContractTest {
 protected:
  // The words for it, or nothing.
  std::string Refusal(const MessageBody& body, uint64_t term = 1, NodeId from = kOther) {
    core_.Step(kNow, Received{{from, kSelf, Term(term), body}});
    const Output output = core_.TakeOutput();
    if (output.append) core_.Step(kNow, Appended{output.append->write});
    return output.refused.empty() ? "" : output.refused.at(0).why;
  }
};

TEST_F(RefusalTest, EntriesThatWouldEndThisMember) {
  Entry configuration = Command(1, 1);
  configuration.kind = EntryKind::kConfiguration;
  EXPECT_EQ(Refusal(Appending(0, {configuration})),
            "entry 1 of term 1: invalid Raft configuration: unknown format");
  configuration.payload = Bytes::Copy(EncodeConfiguration({}));
  EXPECT_EQ(Refusal(Appending(0, {configuration})), "entry 1 of term 1 leaves no voters");
  EXPECT_EQ(Refusal(Appending(0, {Command(1, 2)})), "entry 1 of term 2 in a message of term 1");
  EXPECT_EQ(Refusal(Appending(0, {Command(1, 0)})), "entry 1 of term 0 after one of term 1");
  EXPECT_EQ(Refusal(Appending(0, {Command(1, 1), Command(3, 1)})),
            "entry 3 of term 1 is out of order");
  AppendRequest far;
  far.prev_index = LogIndex(~uint64_t{0});
  EXPECT_EQ(Refusal(far), "invalid log length");
  EXPECT_EQ(core_.Status().leader, kNoNode) << "nothing was believed";
  EXPECT_EQ(core_.last_index(), LogIndex(0));
}

TEST_F(RefusalTest, TermsThatCannotBe) {
  EXPECT_EQ(Refusal(VoteRequest{}, ~uint64_t{0}),
            "term 18446744073709551615 cannot have come after term 0");
  EXPECT_EQ(Refusal(Heartbeat{}, 0), "it claims leadership before the first election");
  EXPECT_EQ(core_.term(), Term(0));
}

TEST_F(RefusalTest, ASecondLeaderOfOneTerm) {
  EXPECT_EQ(Refusal(Heartbeat{}), "");
  EXPECT_EQ(Refusal(Heartbeat{}, 1, kThird), "it claims to lead term 1, which is led by 2");
  EXPECT_EQ(core_.Status().leader, kOther);
}

TEST_F(RefusalTest, OtherEntriesThanWhatIsCommitted) {
  EXPECT_EQ(Refusal(Appending(1, {Command(1, 1)})), "");
  EXPECT_EQ(core_.commit(), LogIndex(1));
  EXPECT_EQ(Refusal(Appending(1, {Command(1, 2)}), 2),
            "its entries would overwrite committed entries");
  EXPECT_EQ(core_.last_index(), LogIndex(1));
}

TEST_F(RefusalTest, AnswersToWhatALeaderHasNotSent) {
  core_.Step(kNow + Seconds(5), Woke{});
  for (const bool pre_vote : {true, false}) {
    const Output output = core_.TakeOutput();
    if (output.append) core_.Step(kNow + Seconds(5), Appended{output.append->write});
    core_.Step(kNow + Seconds(5),
               Received{{kOther, kSelf, Term(1), VoteResponse{pre_vote, /*granted=*/true}}});
  }
  ASSERT_TRUE(core_.leading());
  const auto answer = [this](const MessageBody& body) {
    core_.Step(kNow + Seconds(5), Received{{kOther, kSelf, Term(1), body}});
    const Output output = core_.TakeOutput();
    if (output.append) core_.Step(kNow + Seconds(5), Appended{output.append->write});
    return output.refused.empty() ? "" : output.refused.at(0).why;
  };
  AppendResponse response;
  response.accepted = true;
  response.index = LogIndex(2);
  EXPECT_EQ(answer(response), "it acknowledges entry 2, which was never sent");
  EXPECT_EQ(answer(HeartbeatResponse{.round = 1}), "it answers quorum round 1, which never began");
  response.index = LogIndex(1);
  EXPECT_EQ(answer(response), "");
  EXPECT_EQ(core_.commit(), LogIndex(1));
}

// ---- A state that is being taken in. ----

// Nothing can be written meanwhile, so no entry is taken; but whoever asks only whether this member
// follows gets an answer, or reads would fail for as long as the installation takes.
TEST_F(ContractTest, WhileAStateIsInstalledOnlyRoundsAreAnswered) {
  core_.Step(kNow, SnapshotFetched{{LogIndex(9), Term(1), Fresh().configuration}});
  core_.TakeOutput();
  AppendRequest request = Appending(9, {Command(10, 1)});
  request.prev_term = Term(1);
  request.round = 4;
  Hear(request);
  const Output output = core_.TakeOutput();
  ASSERT_EQ(output.messages.size(), 1u);
  EXPECT_EQ(output.messages[0].body, MessageBody(HeartbeatResponse{.round = 4, .priority = 0}));
  EXPECT_FALSE(output.append.has_value());
  EXPECT_EQ(core_.last_index(), LogIndex(9));
}

// A pre-vote is only a question: by the time it is won this member may be unfit to lead.
TEST_F(ContractTest, WhoseDiskStallsDuringItsPreVoteDoesNotCampaign) {
  Hear(Appending(0, {Command(1, 1)}));
  core_.TakeOutput();  // a write that never completes from here on
  core_.Step(kNow + Milliseconds(600), PeerUnreachable{kOther});
  core_.Step(kNow + Milliseconds(900), Woke{});
  ASSERT_EQ(core_.Status().role, RoleName::kPreCandidate);
  const VoteResponse granted{.pre_vote = true, .granted = true};
  core_.Step(kNow + Milliseconds(1000), Received{{kThird, kSelf, Term(2), granted}});
  EXPECT_EQ(core_.Status().role, RoleName::kFollower);
  EXPECT_EQ(core_.term(), Term(1));
}

TEST_F(ContractTest, NobodyIsElectedInTermZero) {
  Hear(VoteRequest{}, /*term=*/0);
  const Output output = core_.TakeOutput();
  EXPECT_FALSE(output.append.has_value());
  ASSERT_EQ(output.messages.size(), 1u);
  EXPECT_FALSE(std::get<VoteResponse>(output.messages[0].body).granted);
}

// A copy does the same with the same events, and neither knows of the other.
TEST_F(ContractTest, ACopyGoesOnFromTheSameState) {
  Hear(Appending(0, {Command(1, 1)}));
  core_.TakeOutput();
  Core copy(core_.state());
  EXPECT_EQ(copy.state(), core_.state());

  copy.Step(kNow, Appended{WriteId(1)});
  EXPECT_EQ(copy.durable(), LogIndex(1));
  EXPECT_EQ(core_.durable(), LogIndex(0));
  EXPECT_FALSE(copy.state() == core_.state());

  core_.Step(kNow, Appended{WriteId(1)});
  EXPECT_EQ(copy.state(), core_.state());
}

TEST_F(ContractTest, ACopyHandsOutWhatIsStillOwed) {
  Hear(Appending(0, {Command(1, 1)}));
  Core copy(core_.state());
  const Output output = core_.TakeOutput();
  const Output copied = copy.TakeOutput();
  ASSERT_TRUE(output.append.has_value());
  EXPECT_EQ(copied.append, output.append);
  EXPECT_EQ(copied.role_change, output.role_change);
  EXPECT_EQ(copy.state(), core_.state());
}

TEST_F(ContractTest, ACopyDrawsTheSameElectionTimeout) {
  Core copy(core_.state());
  EXPECT_EQ(copy.TakeOutput().next_deadline, core_.TakeOutput().next_deadline);
  for (Core* core : {&copy, &core_}) core->Step(kNow + Seconds(3), Woke{});
  EXPECT_EQ(copy.TakeOutput().next_deadline, core_.TakeOutput().next_deadline);
  EXPECT_EQ(copy.Status().role, RoleName::kPreCandidate);
  EXPECT_EQ(copy.state(), core_.state());
}

TEST(RoleNameTest, EveryRoleHasItsWord) {
  EXPECT_STREQ(ToString(RoleName::kFollower), "follower");
  EXPECT_STREQ(ToString(RoleName::kPreCandidate), "pre-candidate");
  EXPECT_STREQ(ToString(RoleName::kCandidate), "candidate");
  EXPECT_STREQ(ToString(RoleName::kLeader), "leader");
}

}  // namespace
}  // namespace conclave::raft
