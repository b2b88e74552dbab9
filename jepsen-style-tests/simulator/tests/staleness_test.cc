// When a reader tells its service that its value is stale, and the healthy cases in which it must
// stay quiet.
#include <optional>
#include <vector>

#include "client/core/runtime.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/config_fixture.h"

namespace conclave::sim {
namespace {

class StalenessTest : public ConfigTest {
 protected:
  using ConfigTest::ConfigTest;

  // Opens a reader that rejects 0. With a position, it knows only that member.
  void Follow(std::optional<size_t> member = std::nullopt) {
    Publish({{kCheckout, "1"}});
    ClientOptions options;
    if (member.has_value()) options.endpoints = {ClientAddress(*member)};
    const conclave::Client reader = member ? process("a").NewClientOf(options) : client("a");
    config_.emplace(*Await(Opening(reader, "a", {.validate = [](const json& value) {
                                     return value == 0 ? absl::InvalidArgumentError("not 0")
                                                       : absl::OkStatus();
                                   }})));
    config_->OnStaleness([this](const auto& now) { events_.push_back(now); });
    Run(Seconds(2));
  }
  void Cut(End a, End b) {
    world().network().Cut(a, b);
    world().network().Cut(b, a);
  }
  void ExpectStaleThenCurrent(const std::function<void()>& repair) {
    ASSERT_TRUE(RunUntil([this] { return !events_.empty(); }, Seconds(30)));
    Run(Seconds(60));
    ASSERT_EQ(events_.size(), 1u);
    ASSERT_TRUE(events_[0].has_value());
    EXPECT_EQ(config_->staleness(), events_[0]);
    repair();
    ASSERT_TRUE(RunUntil([this] { return events_.size() == 2; }));
    EXPECT_EQ(events_[1], std::nullopt);
    EXPECT_EQ(config_->staleness(), std::nullopt);
  }
  void ExpectQuietAndFollowing() {
    Run(Seconds(30));
    Publish({{kCheckout, "7"}});
    EXPECT_TRUE(Reaches(*config_, 7, Seconds(20)));
    EXPECT_TRUE(events_.empty()) << events_[0]->reason;
  }
  size_t Leader() {
    size_t position = 0;
    while (&world().member(position) != world().leader()) ++position;
    return position;
  }

  std::vector<std::optional<ConfigStaleness>> events_;
  std::optional<JsonConfig> config_;
};

TEST_F(StalenessTest, WithoutServersAReaderIsStaleSinceTheyExited) {
  Follow();
  Run(Seconds(100));
  const int64_t exited_ms = client("a").runtime()->environment().clock().WallMilliseconds();
  for (size_t i = 0; i < world().size(); ++i) world().EndMember(i, EndOfProcess::kKill);
  ExpectStaleThenCurrent([this] {
    for (size_t i = 0; i < world().size(); ++i) world().StartMember(i);
  });
  EXPECT_NEAR(events_.at(0)->since.time_since_epoch().count(), exited_ms, 1000);
}

TEST_F(StalenessTest, ASilentConnectionMakesItStale) {
  Follow();
  for (size_t i = 0; i < world().size(); ++i) Cut(world().member(i).end(), process("a").end());
  ExpectStaleThenCurrent([this] { world().network().HealAll(); });
}

TEST_F(StalenessTest, AMemberWithoutAQuorumMakesItStale) {
  Follow(/*member=*/0);
  for (size_t i = 1; i < world().size(); ++i) Cut(world().member(i).end(), world().member(0).end());
  ExpectStaleThenCurrent([this] { world().network().HealAll(); });
}

TEST_F(StalenessTest, ARejectedVersionMakesItStale) {
  Follow();
  Publish({{kCheckout, "0"}});
  ExpectStaleThenCurrent([this] { Publish({{kCheckout, "3"}}); });
  EXPECT_EQ(events_.at(0)->reason, "version 2 was rejected: checkout: not 0");
}

TEST_F(StalenessTest, ALateListenerIsNotifiedAtOnce) {
  Follow();
  Publish({{kCheckout, "0"}});
  Run(Seconds(1));
  std::optional<ConfigStaleness> got;
  config_->OnStaleness([&got](const auto& now) { got = now; });
  Run(Milliseconds(1));
  EXPECT_TRUE(got.has_value());
}

TEST_F(StalenessTest, AnIdleConfigurationStaysCurrent) {
  Follow();
  Run(Seconds(600));
  ExpectQuietAndFollowing();
}

TEST_F(StalenessTest, ElectionsAndRestartsOfMembersLeaveItCurrent) {
  Follow();
  for (size_t round = 0; round < 2 * world().size(); ++round) {
    const size_t member = round < world().size() ? round : Leader();
    world().EndMember(member, EndOfProcess::kKill);
    Run(Seconds(20));
    world().StartMember(member);
    Run(Seconds(10));
  }
  ExpectQuietAndFollowing();
}

// The store remembers only the last request ID, so it does not recognize a repeated call.
class LateReportTest : public StalenessTest {
 protected:
  LateReportTest() : StalenessTest(/*seed=*/1, Forgetful()) {}

  static WorldOptions Forgetful() {
    WorldOptions options;
    options.member.store.results.results_max = 1;
    return options;
  }
};

TEST_F(LateReportTest, AReportThatArrivesLateReplacesNoNewerOne) {
  Follow();
  const End leader = world().member(Leader()).end();
  Cut(leader, process("a").end());  // so that the reader writes through a follower
  Run(Seconds(20));
  for (size_t round = 0; round < 2 * world().size(); ++round) {
    // The follower's copy is held up, and the client repeats the call on the other follower.
    const Instant until = Instant(Duration(world().NowNs())) + Seconds(3);
    const End member = world().member(round % world().size()).end();
    world().network().Clog(member, leader, until);
    config_->ReportFailing("old");
    Run(Milliseconds(1500));
    config_->ReportFailing("new");
    Run(Seconds(8));
    const auto instances = Await(store().Instances(kCheckout));
    ASSERT_TRUE(instances.ok() && instances->size() == 1);
    EXPECT_EQ(instances->front().reason, "new") << "in round " << round;
  }
}

TEST_F(StalenessTest, AShortRestartOfItsOnlyMemberLeavesItCurrent) {
  Follow(/*member=*/0);
  world().EndMember(0, EndOfProcess::kKill);
  Run(Seconds(6));
  world().StartMember(0);
  ExpectQuietAndFollowing();
}

TEST_F(StalenessTest, ASlowAndDistantLinkLeavesItCurrent) {
  Follow();
  const LinkShape far{.bytes_per_second = 40'000,
                      .retransmitted_permille = 1000,
                      .retransmission = Milliseconds(400)};
  for (size_t i = 0; i < world().size(); ++i) {
    world().network().Shape(world().member(i).end(), process("a").end(), far);
    world().network().Shape(process("a").end(), world().member(i).end(), far);
  }
  const json large = std::string(100'000, 'x');
  Publish({{kCheckout, large.dump()}});
  EXPECT_TRUE(Reaches(*config_, large, Seconds(60)));
  ExpectQuietAndFollowing();
}

}  // namespace
}  // namespace conclave::sim
