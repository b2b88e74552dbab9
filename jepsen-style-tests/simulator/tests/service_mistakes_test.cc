// Elections under the mistakes of a service: exceptions, hangs, pauses and misplaced keys. Also
// tests what the client's log says about them.
#include <gmock/gmock.h>

#include <chrono>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "client/core/runtime.h"
#include "jepsen-style-tests/simulator/tests/election_fixture.h"

namespace conclave::sim {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr std::chrono::milliseconds kFailoverDelay{4000};

class FailoverWithDelay : public core::SessionRegistry {
 public:
  void Add(int64_t, int64_t) override {}
  void Remove(int64_t) override {}
  std::chrono::milliseconds crash_delay() const override { return kFailoverDelay; }
};

class ServiceMistakesTest : public ElectionTest {
 protected:
  ServiceMistakesTest() {
    service_.runtime()->core()->SetSessions(std::make_unique<FailoverWithDelay>());
    service_.SetLogger([log = log_](const LogMessage& message) { log->push_back(message); });
  }

  Future<Hold> Campaign(HoldOptions options = {}) {
    return conclave::Election(service_, kName, std::move(options)).Campaign();
  }
  static void FailWith(Hold hold) {
    const auto work = [&hold] {
      const Hold lead = std::move(hold);
      throw std::runtime_error("the work has failed");
    };
    EXPECT_THROW(work(), std::runtime_error);
  }
  void ExpectTakeoverAfterTheDelay(const Waiting<Hold>& next) {
    Run(kFailoverDelay - Milliseconds(1));
    EXPECT_FALSE(next.done());
    EXPECT_TRUE(RunUntil([&] { return next.done(); }, Milliseconds(100)));
  }
  std::vector<std::string> Logged(bool warnings) {
    Run(Milliseconds(100));
    std::vector<std::string> texts;
    for (const LogMessage& message : *log_) {
      EXPECT_EQ(message.name, kName);
      if (message.is_warning == warnings) texts.push_back(message.text);
    }
    return texts;
  }
  std::vector<std::string> Warnings() { return Logged(/*warnings=*/true); }

  const conclave::Client service_ = client("service");
  const std::shared_ptr<std::vector<LogMessage>> log_ = std::make_shared<std::vector<LogMessage>>();
};

TEST_F(ServiceMistakesTest, AnExceptionDelaysTheHandover) {
  Hold leader = Await(Campaign()).value();
  const Waiting<Hold> next = Stand("b");
  FailWith(std::move(leader));
  ExpectTakeoverAfterTheDelay(next);
  EXPECT_THAT(Warnings(), ElementsAre(HasSubstr("has ended: an exception ended the work")));
}

TEST_F(ServiceMistakesTest, ClosingTheSessionAfterAnExceptionDoesNotShortenTheDelay) {
  const Session session = Await(service_.OpenSession()).value();
  Hold leader = Await(Campaign({.session = session})).value();
  const Waiting<Hold> next = Stand("b");
  FailWith(std::move(leader));
  session.Close().Detach();
  ExpectTakeoverAfterTheDelay(next);
}

TEST_F(ServiceMistakesTest, ClosingTheClientAfterAnExceptionDoesNotShortenTheDelay) {
  Hold leader = Await(Campaign()).value();
  const Waiting<Hold> next = Stand("b");
  FailWith(std::move(leader));
  Run(Milliseconds(1));
  service_.Close();
  Run(kFailoverDelay);
  EXPECT_FALSE(next.done());
}

TEST_F(ServiceMistakesTest, AnOrdinaryTermEndsAtOnceAndWithoutAWarning) {
  const Hold first = Lead("a");
  Waiting<Hold> second(Campaign());
  Run(3 * kTtl);
  const Waiting<Hold> third = Stand("c");
  ASSERT_TRUE(Await(first.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  second.result() = absl::CancelledError();
  EXPECT_TRUE(RunUntil([&] { return third.done(); }, Milliseconds(100)));
  EXPECT_THAT(Warnings(), IsEmpty());
  EXPECT_THAT(Logged(/*warnings=*/false),
              ElementsAre(HasSubstr(first.fence().key + "\" is ahead"), HasSubstr("has begun"),
                          HasSubstr("has ended: it was released")));
}

TEST_F(ServiceMistakesTest, AStandbyThatDoesNotTakeItsLeadershipGivesWayAndCampaignsAgainLater) {
  const Hold first = Lead("a");
  Future<Hold> hung = Campaign();
  Run(Seconds(1));
  Waiting<Hold> healthy = Stand("c");
  ASSERT_TRUE(Await(first.Release()).ok());
  EXPECT_TRUE(RunUntil([&] { return healthy.done(); }, kTtl / 2 + Seconds(1)));
  Run(3 * kTtl);
  EXPECT_EQ(Keys().size(), 1u);
  EXPECT_THAT(Warnings(), ElementsAre(HasSubstr("did not take it")));

  Waiting<Hold> recovered(std::move(hung));
  Run(kTtl);
  EXPECT_FALSE(recovered.done());
  ASSERT_TRUE(Await(healthy.result()->Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return recovered.done(); }, Seconds(1)));
  EXPECT_TRUE(HoldsInStore(*recovered.result()));
}

TEST_F(ServiceMistakesTest, ABusyStandbyKeepsItsLeadership) {
  Future<Hold> busy = Campaign();
  ASSERT_TRUE(RunUntil([&] { return !log_->empty(); }));
  const int64_t token = Keys().at(0).create_revision;
  const Waiting<Hold> other(Election("b").Campaign());
  Run(kTtl / 2 - Milliseconds(500));
  const Hold leader = Await(std::move(busy)).value();
  Run(3 * kTtl);
  EXPECT_EQ(leader.fence().token, token);
  EXPECT_FALSE(leader.ShouldStop());
}

TEST_F(ServiceMistakesTest, ShouldStopNeedsOnlyTheClockAfterAPause) {
  const Hold leader = Await(Campaign()).value();
  process("service").Pause();
  Run(kTtl / 2);
  EXPECT_FALSE(leader.ShouldStop());
  Run(kTtl / 5);
  EXPECT_TRUE(leader.ShouldStop());
  process("service").Resume();
  Run(kTtl);
  EXPECT_TRUE(leader.Holds() && leader.ShouldStop()) << "a renewal does not resume the work";
  ASSERT_TRUE(Await(leader.Release()).ok());
  EXPECT_THAT(Warnings(), ElementsAre(HasSubstr("the lease was not renewed in time")));
}

TEST_F(ServiceMistakesTest, AFencedWriteThatWouldBlockTheElectionForEverIsRejected) {
  const Hold leader = Await(Campaign()).value();
  const std::string inside = std::string(kName) + "/last-run";
  const Txn nested = Txn().Then(PutOp("other", "")).Else(TxnOp(Txn().Else(PutOp(inside, ""))));
  for (const absl::Status& status :
       {Await(leader.Put(inside, "")).status(), Await(leader.Put(leader.fence().key, "")).status(),
        Await(leader.Commit(nested)).status()}) {
    EXPECT_TRUE(absl::IsInvalidArgument(status) && !MayBeApplied(status)) << status;
  }
  EXPECT_EQ(Keys().size(), 1u);
  EXPECT_FALSE(leader.ShouldStop());
}

TEST_F(ServiceMistakesTest, FencedWritesBesideTheNameOrOnALeaseAreAccepted) {
  const Session session = Await(service_.OpenSession()).value();
  const Hold leader = Await(Campaign({.session = session})).value();
  const std::string name = kName;
  EXPECT_TRUE(Await(leader.Put(name, "")).ok());
  EXPECT_TRUE(Await(leader.Put(name + "-state/last-run", "")).ok());
  EXPECT_TRUE(Await(leader.Put(name + "/status", "", {.lease = session.lease()})).ok());
  EXPECT_TRUE(Await(leader.Delete(name + "/status")).ok());
}

TEST_F(ServiceMistakesTest, ACandidateNamesAForeignKeyBehindTheLeader) {
  const Hold leader = Lead("a");
  const conclave::Client other = client("other");
  const Session session = Await(other.OpenSession()).value();
  const std::string key = std::string(kName) + "/status\x1b";
  ASSERT_TRUE(Await(other.Put(key, "", {.lease = session.lease()})).ok());
  const Waiting<Hold> blocked(Campaign());
  Run(3 * kTtl);
  EXPECT_THAT(Warnings(), ElementsAre(HasSubstr(R"("jobs/leader/status\x1b" is no candidate's)")));
}

TEST_F(ServiceMistakesTest, TheLogExplainsAnOutageAndALostKey) {
  const Hold first = Lead("a");
  Waiting<Hold> second(Campaign());
  Run(Seconds(1));
  CutOff("service", /*answers=*/true, /*requests=*/true);
  Run(2 * kTtl);
  EXPECT_THAT(Warnings(), Contains(HasSubstr("no member has renewed the lease")));
  Heal();
  ASSERT_TRUE(Await(first.Release()).ok());
  ASSERT_TRUE(RunUntil([&] { return second.done(); }));
  Delete(second.result()->fence().key);
  EXPECT_THAT(Warnings(), Contains(HasSubstr("has ended: its key was deleted")));
}

}  // namespace
}  // namespace conclave::sim
