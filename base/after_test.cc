#include "base/after.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

constexpr Instant kStart{Seconds(100)};

TEST(AfterTest, IsTheSumAsLongAsThereIsOne) {
  EXPECT_EQ(After(kStart, Seconds(5)), Instant(Seconds(105)));
  EXPECT_EQ(After(kStart, Duration(0)), kStart);
  EXPECT_EQ(After(kStart, Seconds(-5)), Instant(Seconds(95)));
  EXPECT_EQ(After(kStart, kNever - kStart - Duration(1)), kNever - Duration(1));
}

// As people write it for "never".
TEST(AfterTest, TheLongestDurationIsNever) {
  EXPECT_EQ(After(kStart, kNever - kStart), kNever);
  EXPECT_EQ(After(kStart, Duration::max()), kNever);
  EXPECT_EQ(After(kNever, Seconds(1)), kNever);
  EXPECT_EQ(After(Instant(), Duration::max()), kNever);
}

}  // namespace
}  // namespace conclave
