// Tests that a client waits for slow members and leaves dead ones, and what that costs the members.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "client/core/scripted_cluster.h"
#include "conclave/election.h"

namespace conclave::core {
namespace {

constexpr Duration kTtl = Seconds(10);  // ScriptedCluster grants no other
constexpr Duration kForever = Seconds(100'000);

class SlowMembersTest : public testing::TestWithParam<int> {
 protected:
  SlowMembersTest() {
    for (int i = 0; i < GetParam(); ++i) cluster_.members["m:" + std::to_string(i + 1)];
  }

  Client NewClient() {
    ClientOptions options;
    for (const auto& [endpoint, member] : cluster_.members) options.endpoints.push_back(endpoint);
    return cluster_.NewClient(options);
  }
  template <typename T>
  Result<T> Await(Future<T> future) {
    const auto result = ScriptedCluster::Start(std::move(future));
    for (int step = 0; step < 6000 && absl::IsUnknown(result->status()); ++step) {
      cluster_.Run(Milliseconds(10));
    }
    return std::move(*result);
  }
  Hold Lead(const Client& client) { return Await(Election(client, "job").Campaign()).value(); }
  // Runs the cluster, and returns the least time that the hold or session had left.
  template <typename Holder>
  Duration LeastTimeLeft(const Holder& holder, Duration time) {
    Duration least = holder.TimeLeft();
    for (; time > Duration::zero(); time -= Milliseconds(10)) {
      cluster_.Run(Milliseconds(10));
      least = std::min<Duration>(least, holder.TimeLeft());
    }
    return least;
  }

  void SetDelay(Duration delay) {
    for (auto& [endpoint, member] : cluster_.members) member.delay = delay;
  }
  // Returns the member that the client uses.
  ScriptedMember& MemberOf(const Client& client) {
    ResetCounts();
    EXPECT_TRUE(Await(client.Get("k")).ok());
    return std::ranges::find_if(cluster_.members,
                                [](const auto& entry) { return !entry.second.methods.empty(); })
        ->second;
  }
  void ResetCounts() {
    for (auto& [endpoint, member] : cluster_.members) {
      member.methods.clear();
      member.dials = 0;
    }
  }
  int Dials() const {
    int dials = 0;
    for (const auto& [endpoint, member] : cluster_.members) dials += member.dials;
    return dials;
  }
  int64_t KeepAlivesDuring(Duration time) {
    ResetCounts();
    cluster_.Run(time);
    int64_t count = 0;
    for (const auto& [endpoint, member] : cluster_.members) {
      count += std::ranges::count(member.methods, "/etcdserverpb.Lease/LeaseKeepAlive");
    }
    return count;
  }

  ScriptedCluster cluster_;
};

TEST_P(SlowMembersTest, ALeaderOutlastsLateAnswersAndStopsReconnecting) {
  const Client client = NewClient();
  const Hold leader = Lead(client);
  for (const Duration delay : {kTtl / 9, kTtl / 5, kTtl / 3}) {
    SetDelay(delay);
    EXPECT_GT(LeastTimeLeft(leader, 3 * kTtl), kTtl / 3);
    ResetCounts();
    EXPECT_GT(LeastTimeLeft(leader, 3 * kTtl), kTtl / 3);
    EXPECT_EQ(Dials(), 0);
    EXPECT_EQ(cluster_.open_connections(), 1);
  }
}

TEST_P(SlowMembersTest, ALateAnswerCountsFromTheTimeOfItsRequest) {
  const Hold leader = Lead(NewClient());
  SetDelay(kTtl / 5);
  cluster_.Run(kTtl / 5);
  for (int step = 0; step < 3000; ++step) {
    cluster_.Run(Milliseconds(10));
    ASSERT_LT(leader.TimeLeft(), kTtl - kTtl / 5);
  }
}

TEST_P(SlowMembersTest, ASessionStaysLiveThroughLateAnswers) {
  const Session session = Await(NewClient().OpenSession()).value();
  SetDelay(kTtl / 5);
  EXPECT_GT(LeastTimeLeft(session, 3 * kTtl), kTtl / 3);
  EXPECT_EQ(KeepAlivesDuring(10 * kTtl), 30);
  EXPECT_EQ(Dials(), 0);
}

TEST_P(SlowMembersTest, ACandidateConnectsAndLeadsOverASlowLink) {
  SetDelay(kTtl / 5);
  const Hold leader = Lead(NewClient());
  EXPECT_GT(LeastTimeLeft(leader, 3 * kTtl), kTtl / 3);
}

TEST_P(SlowMembersTest, CallsStayOnASlowLink) {
  SetDelay(Seconds(2));
  const Client client = NewClient().WithTimeout(std::chrono::seconds(20));
  ASSERT_TRUE(Await(client.Get("k")).ok());
  ResetCounts();
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Await(client.Get("k")).ok());
  EXPECT_EQ(Dials(), 0);
}

TEST_P(SlowMembersTest, ASlowLinkCountsAsConnected) {
  SetDelay(Seconds(2));
  std::vector<ConnectionState> states;
  ConnectionObserver observer = NewClient().ObserveConnection();
  observer.Each([&states](const absl::StatusOr<ConnectionStatus>& now) {
    if (now.ok()) states.push_back(now->state);
  });
  cluster_.Run(Seconds(20));
  ASSERT_FALSE(states.empty());
  EXPECT_EQ(states.back(), ConnectionState::kConnected);
  states.clear();
  cluster_.Run(Seconds(60));
  EXPECT_THAT(states, testing::IsEmpty());
}

TEST_P(SlowMembersTest, OnlyAHolderRenewsOften) {
  const Client client = NewClient();
  const Session session = Await(client.OpenSession()).value();
  cluster_.Put("job/first", "");
  const auto leader =
      ScriptedCluster::Start(Election(client, "job", {.session = session}).Campaign());
  EXPECT_EQ(KeepAlivesDuring(10 * kTtl), 30) << "a waiter";
  cluster_.Delete("job/first");
  cluster_.Run(Milliseconds(100));
  ASSERT_TRUE(leader->ok()) << leader->status();
  EXPECT_EQ(KeepAlivesDuring(10 * kTtl), 200);
  const auto released = ScriptedCluster::Start((*leader)->Release());
  cluster_.Run(Milliseconds(100));
  EXPECT_THAT(KeepAlivesDuring(10 * kTtl), testing::AnyOf(29, 30));
}

TEST_P(SlowMembersTest, ALeaderWithoutAnswersIsAskedToStopInTimeAndOpensFewConnections) {
  const Hold leader = Lead(NewClient());
  const auto stop = ScriptedCluster::Start(leader.StopRequested());
  for (auto& [endpoint, member] : cluster_.members) member.hanging_methods = "KeepAlive";
  cluster_.Run(leader.TimeLeft() - kTtl / 3 - Milliseconds(10));
  EXPECT_FALSE(stop->ok());
  EXPECT_LE(cluster_.open_connections(), 5);
  cluster_.Run(Milliseconds(20));
  EXPECT_TRUE(stop->ok());
  cluster_.Run(kTtl / 3);
  EXPECT_FALSE(leader.Holds());
  cluster_.Run(10 * kTtl);
  EXPECT_LE(cluster_.open_connections(), 3);
}

// The dials that began during the outage never end, as if TCP did not repeat their packets in time.
TEST_P(SlowMembersTest, ALeaderReconnectsSoonAfterItsPacketsWereDropped) {
  const Hold leader = Lead(NewClient());
  for (Duration outage = kTtl / 4; outage <= kTtl / 2; outage += Milliseconds(125)) {
    for (auto& [endpoint, member] : cluster_.members) {
      cluster_.Set(std::string(endpoint), {.connect_error = absl::UnavailableError("reset")});
    }
    for (auto& [endpoint, member] : cluster_.members) member = {.drops_packets = true};
    cluster_.Run(outage);
    EXPECT_LE(cluster_.open_connections(), 6 * cluster_.members.size());
    for (auto& [endpoint, member] : cluster_.members) member = {};
    ASSERT_GT(LeastTimeLeft(leader, kTtl + Milliseconds(70)), kTtl / 3) << ToMilliseconds(outage);
  }
}

INSTANTIATE_TEST_SUITE_P(Endpoints, SlowMembersTest, testing::Values(1, 3));

using DeadMemberTest = SlowMembersTest;

TEST_P(DeadMemberTest, ALeaderLeavesASilentMemberAfterATenthOfTheTtl) {
  const Client client = NewClient();
  const Hold leader = Lead(client);
  MemberOf(client).delay = kForever;
  EXPECT_GT(LeastTimeLeft(leader, kTtl), kTtl * 3 / 4);
  EXPECT_EQ(cluster_.open_connections(), 1);
}

TEST_P(DeadMemberTest, ASessionReachesTheLastMemberThatAnswers) {
  const Client client = NewClient();
  const Session session = Await(client.OpenSession()).value();
  for (auto& [spared, unused] : cluster_.members) {
    for (auto& [endpoint, member] : cluster_.members) {
      member.hanging_methods = endpoint == spared ? "" : "KeepAlive";
    }
    EXPECT_GT(LeastTimeLeft(session, 2 * kTtl), kTtl / 3);
  }
}

TEST_P(DeadMemberTest, KeepalivesDoNotHideThatAMemberAnswersNoCalls) {
  const Client client = NewClient();
  const Hold leader = Lead(client);
  MemberOf(client).hanging_methods = "Range";
  EXPECT_TRUE(Await(client.WithTimeout(std::chrono::milliseconds(1100)).Get("k")).ok());
}

TEST_P(DeadMemberTest, ACallLeavesASilentMemberAfterASecondOnceTheLinkIsFastAgain) {
  SetDelay(Seconds(2));
  const Client client = NewClient().WithTimeout(std::chrono::seconds(20));
  ASSERT_TRUE(Await(client.Get("k")).ok());
  SetDelay({});
  MemberOf(client).delay = kForever;
  EXPECT_TRUE(Await(client.WithTimeout(std::chrono::milliseconds(1400)).Get("k")).ok());
}

INSTANTIATE_TEST_SUITE_P(Endpoints, DeadMemberTest, testing::Values(3));

}  // namespace
}  // namespace conclave::core
