// Tests the calls of an election that block a thread or need a free one, on the test kit's store.
#include <gtest/gtest.h>

#include <chrono>
#include <stop_token>

#include "conclave/election.h"
#include "conclave/testing/fake.h"

namespace conclave {
namespace {

using std::chrono::seconds;

class WaitingTest : public ::testing::Test {
 protected:
  testing::Fake fake_;
  const Client client_ = fake_.Connect();
  const Election election_{client_, "jobs"};
};

TEST_F(WaitingTest, WaitSleepsForItsTimeoutWhileTheLeaderMayWork) {
  const Hold lead = election_.Campaign().Wait().value();
  const auto before = fake_.Elapsed();
  EXPECT_FALSE(lead.Wait(seconds(60)));
  EXPECT_GE(fake_.Elapsed() - before, seconds(60));
  EXPECT_LT(fake_.Elapsed() - before, seconds(61));
}

TEST_F(WaitingTest, WaitReturnsWhileALeaderThatIsCutOffStillHolds) {
  const Hold lead = election_.Campaign().Wait().value();
  fake_.Cut(client_);
  EXPECT_TRUE(lead.Wait());
  EXPECT_GT(lead.TimeLeft(), seconds(3));
}

TEST_F(WaitingTest, WaitReturnsAfterClose) {
  const Hold lead = election_.Campaign().Wait().value();
  client_.Close();
  EXPECT_TRUE(lead.Wait());
}

TEST_F(WaitingTest, ShouldStopFollowsTheShutdownOfRunAtOnce) {
  std::stop_source shutdown;
  const auto work = [&shutdown](Hold& lead, const std::stop_token&) {
    EXPECT_FALSE(lead.ShouldStop());
    shutdown.request_stop();
    EXPECT_TRUE(lead.ShouldStop() && lead.Holds());
  };
  EXPECT_TRUE(election_.Run(work, shutdown.get_token()).ok());
}

TEST_F(WaitingTest, APollFindsTheElectionThatHasHappenedMeanwhile) {
  Future<Hold> campaign = election_.Campaign();
  fake_.Advance(seconds(1));
  ASSERT_TRUE(campaign.WaitFor(seconds(0)));
  EXPECT_TRUE(campaign.Wait().value().Holds());
}

TEST_F(WaitingTest, TheOnlyCandidateKeepsItsLeadershipHoweverLateItWaits) {
  Future<Hold> campaign = election_.Campaign();
  fake_.Advance(seconds(60));
  const Candidate leader = election_.Leader().Wait().value().value();
  EXPECT_EQ(campaign.Wait().value().fence(), leader.fence);
}

TEST_F(WaitingTest, ASlowCandidateGetsMoreTimeAfterEachMiss) {
  const Client other = fake_.Connect();
  Future<Hold> campaign = election_.Campaign();
  int misses = 0;
  for (; misses < 10; ++misses) {
    fake_.Advance(seconds(1));
    const Future<Hold> rival = Election(other, "jobs").Campaign();
    fake_.Advance(seconds(14));
    if (campaign.WaitFor(seconds(0))) break;
  }
  EXPECT_EQ(misses, 2) << "the limits are 5, 10 and 20 s";
  EXPECT_TRUE(client_.Check(campaign.Wait().value().fence()).Wait().value());
}

}  // namespace
}  // namespace conclave
