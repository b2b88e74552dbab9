#include "raft/transport/link_monitor.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <optional>

namespace conclave::server {
namespace {

class LinkMonitorTest : public testing::Test {
 protected:
  static constexpr raft::NodeId kPeer{2};
  using RoundTrip = std::function<std::optional<Duration>(int ping)>;

  // Runs `ticks` ticks, each of which carries 100 bytes, and returns the last report.
  LinkReport Run(int ticks, const RoundTrip& round_trip, Duration tick = Milliseconds(200)) {
    LinkReport report;
    for (int i = 0; i < ticks; ++i) {
      now_ += tick;
      for (auto due = pongs_.begin(); due != pongs_.end() && due->first <= now_;) {
        monitor_.OnPong(kPeer, due->second, due->first);
        due = pongs_.erase(due);
      }
      report = monitor_.Tick(now_, {{kPeer, {.bytes = bytes_ += 100}}});
      if (const std::optional<Duration> took = round_trip(i)) pongs_.emplace(now_ + *took, now_);
    }
    return report;
  }
  static RoundTrip Always(int64_t milliseconds) {
    return [=](int) { return Milliseconds(milliseconds); };
  }

  LinkMonitor monitor_{Seconds(1)};
  Instant now_;
  uint64_t bytes_ = 0;
  std::multimap<Instant, Instant> pongs_;
};

TEST_F(LinkMonitorTest, DistanceMakesNoPingLate) {
  const LinkReport report = Run(100, Always(700));
  const LinkQuality& link = report.links.at(kPeer);
  EXPECT_EQ(link.pings, kLinkWindowPings);
  EXPECT_EQ(link.late_pings, 0);
  EXPECT_EQ(link.fastest, Milliseconds(700));
  EXPECT_EQ(link.bytes, 100u * kLinkWindowPings);
  EXPECT_EQ(link.recent_bytes, 100u * kLinkTicksPerElectionTimeout);
  EXPECT_FALSE(report.is_busy);
}

TEST_F(LinkMonitorTest, CountsRetransmittedPingsAndForgetsThem) {
  const auto lossy = [](int ping) { return Milliseconds(ping % 4 == 0 ? 201 : 1); };
  const LinkQuality during = Run(99, lossy).links.at(kPeer);
  EXPECT_EQ(during.late_pings, kLinkWindowPings / 4);
  EXPECT_TRUE(during.recently_late);
  EXPECT_FALSE(Run(7, Always(1)).links.at(kPeer).recently_late);
  EXPECT_EQ(Run(kLinkWindowPings, Always(1)).links.at(kPeer).late_pings, 0);
}

TEST_F(LinkMonitorTest, ARouteThatHasBecomeLongerIsLateButSteady) {
  Run(10, Always(1));
  EXPECT_GT(Run(10, Always(150)).links.at(kPeer).unsteady_pings, 0);
  const LinkQuality link = Run(kLinkWindowPings, Always(150)).links.at(kPeer);
  EXPECT_EQ(link.late_pings, kLinkWindowPings);
  EXPECT_EQ(link.unsteady_pings, 0);
  EXPECT_EQ(link.fastest, Milliseconds(150));
}

TEST_F(LinkMonitorTest, UnansweredPingsAreLate) {
  Run(10, Always(1));
  const LinkQuality link = Run(11, [](int) { return std::nullopt; }).links.at(kPeer);
  EXPECT_EQ(link.late_pings, 10);
  EXPECT_EQ(link.current, Seconds(2));
  EXPECT_EQ(Run(2, Always(1)).links.at(kPeer).current, Milliseconds(1));
}

TEST_F(LinkMonitorTest, AnOutgoingQueueCountsAsTheCurrentDelayButMakesNoPingLate) {
  Run(10, Always(1));
  const LinkQuality link =
      monitor_.Tick(now_, {{kPeer, {.outgoing_wait = Seconds(3)}}}).links.at(kPeer);
  EXPECT_EQ(link.current, Seconds(3));
  EXPECT_EQ(link.late_pings, 0);
  const LinkQuality later = Run(9, Always(1)).links.at(kPeer);
  EXPECT_EQ(later.current, Milliseconds(1));
  EXPECT_TRUE(later.recently_stalled);
  EXPECT_FALSE(Run(1, Always(1)).links.at(kPeer).recently_stalled);
}

TEST_F(LinkMonitorTest, AMemberIsBusyAfterManyLateTicksButNotAfterOnePause) {
  Run(10, Always(1));
  EXPECT_FALSE(Run(1, Always(1), Seconds(5)).is_busy);
  EXPECT_TRUE(Run(3, Always(1), Milliseconds(350)).is_busy);
  EXPECT_FALSE(Run(kLinkWindowPings, Always(1)).is_busy);
}

}  // namespace
}  // namespace conclave::server
