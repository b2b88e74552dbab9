#include "raft/replica/promotion.h"

#include <gtest/gtest.h>

namespace conclave::server {
namespace {

// Returns true if a learner ever keeps up that is `lag_ms` behind a log of one entry per ms.
bool IsPromoted(int64_t lag_ms, Duration election_timeout, bool active = true) {
  PromotionRule rule(election_timeout);
  for (int64_t now_ms = 10'000; now_ms < 20'000; now_ms += 200) {
    rule.Observe(Instant(Milliseconds(now_ms)), raft::LogIndex(static_cast<uint64_t>(now_ms)));
    raft::PeerStatus peer;
    peer.match = raft::LogIndex(static_cast<uint64_t>(now_ms - lag_ms));
    peer.recently_active = active;
    if (rule.KeepsUp(peer)) return true;
  }
  return false;
}

TEST(PromotionRuleTest, ADistantLearnerThatKeepsUpIsPromoted) {
  EXPECT_TRUE(IsPromoted(900, Seconds(1)));
  EXPECT_TRUE(IsPromoted(4'000, Seconds(5)));
  EXPECT_TRUE(IsPromoted(50, Milliseconds(100)));
}

TEST(PromotionRuleTest, ALearnerThatLagsOrIsSilentIsNotPromoted) {
  EXPECT_FALSE(IsPromoted(1'100, Seconds(1)));
  EXPECT_FALSE(IsPromoted(0, Seconds(1), /*active=*/false));
}

}  // namespace
}  // namespace conclave::server
