#include "base/progress.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

constexpr uint64_t kMB = 1'000'000;

class ProgressTest : public testing::Test {
 protected:
  std::string At(int64_t seconds, uint64_t done, uint64_t total,
                 ProgressUnit unit = ProgressUnit::kBytes) {
    return ProgressText(estimator_.Update(Instant() + Seconds(seconds), done, total), unit);
  }

  ProgressEstimator estimator_;
};

TEST_F(ProgressTest, EstimatesAfterASecond) {
  EXPECT_EQ(At(0, 0, 0), "");
  EXPECT_EQ(At(0, 0, 1100 * kMB), "0% of 1100 MB");
  EXPECT_EQ(At(1, 5 * kMB, 1100 * kMB), "0% of 1100 MB, 5.0 MB/s, about 4 min left");
  EXPECT_EQ(At(2, 100 * kMB, 1100 * kMB), "9% of 1100 MB, 50 MB/s, about 20 s left");
  EXPECT_EQ(At(2, 100 * kMB, 1100 * kMB, ProgressUnit::kNone), "9%, about 20 s left");
}

TEST_F(ProgressTest, EstimatesAsSoonAsTheTotalIsKnown) {
  At(0, 0, 0);
  EXPECT_EQ(At(1, 20 * kMB, 100 * kMB), "20% of 100 MB, 20 MB/s, about 4 s left");
}

TEST_F(ProgressTest, StaysAt99PercentWithoutATimeIfTheTotalWasTooLow) {
  At(0, 0, 100 * kMB);
  EXPECT_EQ(At(10, 199 * kMB, 100 * kMB), "99% of 199 MB, 20 MB/s");
}

TEST_F(ProgressTest, TheTimeLeftAllowsForATotalThatGrows) {
  At(0, 0, 1000);
  EXPECT_EQ(At(1, 100, 1090, ProgressUnit::kLogEntries),
            "9% of 1090 entries, 100 entries/s, about 99 s left");
  EXPECT_EQ(At(2, 200, 1200, ProgressUnit::kLogEntries), "16% of 1200 entries, 100 entries/s");
}

TEST_F(ProgressTest, AStallEndsTheEstimate) {
  At(0, 0, 100 * kMB);
  At(1, 50 * kMB, 100 * kMB);
  EXPECT_EQ(At(11, 50 * kMB, 100 * kMB), "50% of 100 MB");
}

TEST_F(ProgressTest, IgnoresTheWaitBeforeTheStartAndEarlierAttempts) {
  At(0, 0, 100 * kMB);
  At(5, 0, 100 * kMB);
  EXPECT_EQ(At(6, 50 * kMB, 100 * kMB), "50% of 100 MB, 50 MB/s, about 1 s left");
  EXPECT_EQ(At(7, 10 * kMB, 100 * kMB), "10% of 100 MB");
  EXPECT_EQ(At(8, 10 * kMB + 10'000, 100 * kMB), "10% of 100 MB, 0.0 MB/s, about 2 h 30 min left");
}

}  // namespace
}  // namespace conclave
