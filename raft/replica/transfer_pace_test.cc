#include "raft/replica/transfer_pace.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <utility>

namespace conclave::server {
namespace {

// Writes arrive evenly, and a transfer sends whenever the pace and its link allow it.
class TransferPaceTest : public ::testing::Test {
 protected:
  static constexpr Duration kTick = std::chrono::microseconds(100);
  static constexpr size_t kChunkBytes = 512 << 10;
  static constexpr uint64_t kLinkRate = 500 << 20;

  // Returns the MiB a second that were sent.
  uint64_t Run(Duration time, bool transfers = true) {
    uint64_t sent = 0;
    for (const Instant end = now_ + time; now_ < end; now_ += kTick) {
      if (between_writes_ != Duration::zero() && now_ >= next_write_) {
        next_write_ = now_ + between_writes_;
        const raft::LogIndex index(++last_index_);
        pace_.OnAppended(index, index, now_);
        pending_.emplace_back(index, now_ + latency_(transfers ? pace_.rate() >> 20 : 0));
      }
      for (; !pending_.empty() && pending_.front().second <= now_; pending_.pop_front()) {
        pace_.OnApplied(pending_.front().first, now_);
      }
      if (transfers && now_ >= next_chunk_) {
        next_chunk_ = pace_.Reserve(kChunkBytes, now_) + Seconds(1) * kChunkBytes / kLinkRate;
        sent += kChunkBytes;
      }
    }
    return (sent >> 20) * Seconds(1) / time;
  }

  TransferPace pace_;
  Duration between_writes_ = 2 * kTick;
  // Of a write, by the MiB a second that the transfer may send.
  std::function<Duration(uint64_t)> latency_ = [](uint64_t) { return Milliseconds(1); };

 private:
  Instant now_ = Instant() + Seconds(1000);
  Instant next_write_{};
  Instant next_chunk_{};
  uint64_t last_index_ = 0;
  std::deque<std::pair<raft::LogIndex, Instant>> pending_;
};

TEST_F(TransferPaceTest, AnIdleClusterLeavesTheWholeLinkToATransfer) {
  between_writes_ = {};
  Run(Seconds(1));
  EXPECT_GT(Run(Seconds(2)), 400u);
}

TEST_F(TransferPaceTest, ATransferThatDelaysWritesBacksOff) {
  latency_ = [](uint64_t rate) { return Milliseconds(rate > 100 ? 3 : 1); };
  Run(Seconds(2), /*transfers=*/false);
  const uint64_t rate = Run(Seconds(10));
  EXPECT_LT(rate, 100u);
  EXPECT_GT(rate, 50u);
}

TEST_F(TransferPaceTest, WritesThatAreAlwaysSlowDoNotHoldATransferBack) {
  latency_ = [](uint64_t) { return Milliseconds(150); };
  Run(Seconds(2), /*transfers=*/false);
  Run(Seconds(1));
  EXPECT_GT(Run(Seconds(2)), 400u);
}

TEST_F(TransferPaceTest, WritesThatBecomeSlowForAnotherReasonHoldItBackOnlyBriefly) {
  Run(Seconds(2), /*transfers=*/false);
  Run(Seconds(1));
  latency_ = [](uint64_t) { return Milliseconds(30); };
  Run(Seconds(5));
  EXPECT_GT(Run(Seconds(2)), 400u);
}

TEST_F(TransferPaceTest, ASmallDelayOfRareWritesDoesNotHoldItBack) {
  between_writes_ = Milliseconds(10);
  latency_ = [](uint64_t rate) { return Milliseconds(rate > 100 ? 3 : 1); };
  Run(Seconds(2), /*transfers=*/false);
  Run(Seconds(1));
  EXPECT_GT(Run(Seconds(2)), 400u);
}

TEST_F(TransferPaceTest, ALargeDelayOfRareWritesHoldsItBack) {
  between_writes_ = Milliseconds(30);
  latency_ = [](uint64_t rate) { return Milliseconds(rate > 100 ? 20 : 1); };
  Run(Seconds(2), /*transfers=*/false);
  const uint64_t rate = Run(Seconds(10));
  EXPECT_LT(rate, 100u);
  EXPECT_GT(rate, 50u);
}

TEST_F(TransferPaceTest, ATransferNeverStops) {
  latency_ = [](uint64_t rate) { return Milliseconds(static_cast<int64_t>(1 + rate * rate / 10)); };
  Run(Seconds(2), /*transfers=*/false);
  EXPECT_GE(Run(Seconds(10)), TransferPace::kRateMin >> 20);
}

TEST(RateLimitTest, SpacesChunksByTheirSizeUnlessTheRateIsZero) {
  RateLimit limit;
  const Instant now = Instant() + Seconds(5);
  EXPECT_EQ(limit.Reserve(500, 1000, now), now);
  EXPECT_EQ(limit.Reserve(500, 1000, now), now + Milliseconds(500));
  EXPECT_EQ(limit.Reserve(500, 0, now), now);
}

}  // namespace
}  // namespace conclave::server
