#include "base/types.h"

#include <sstream>
#include <type_traits>

#include "base/time.h"
#include "gtest/gtest.h"

namespace conclave::raft {
namespace {

template <typename A, typename B>
concept Comparable = requires(A a, B b) {
  a < b;
};

TEST(TaggedTest, KindsDoNotMix) {
  EXPECT_TRUE((Comparable<Term, Term>));
  EXPECT_FALSE((Comparable<Term, LogIndex>));
  EXPECT_FALSE((Comparable<Term, uint64_t>));
  EXPECT_FALSE((std::is_convertible_v<uint64_t, Term>));
  EXPECT_FALSE((std::is_convertible_v<Term, uint64_t>));
  EXPECT_FALSE((std::is_constructible_v<LogIndex, Term>));
}

TEST(TaggedTest, IndexesMoveByCountsAndDifferByACount) {
  LogIndex index(7);
  EXPECT_EQ(index.Next(), LogIndex(8));
  EXPECT_EQ(index.Prev(), LogIndex(6));
  EXPECT_EQ(index + 3, LogIndex(10));
  EXPECT_EQ(index - 7, LogIndex());
  EXPECT_EQ(index - LogIndex(2), 5u);
  EXPECT_EQ(++index, LogIndex(8));
}

// Member IDs are hashes, so half of them have the highest bit set.
TEST(TaggedTest, LargeValuesCompareAndPrintAsUnsigned) {
  const NodeId large(uint64_t{1} << 63);
  EXPECT_GT(large, NodeId(1));
  EXPECT_GT(large, kNoNode);
  std::ostringstream text;
  text << large;
  EXPECT_EQ(text.str(), "9223372036854775808");
}

TEST(TimeTest, ConversionsKeepWholeMillisecondsAndDropTheRest) {
  EXPECT_EQ(ToMilliseconds(Seconds(24 * 3600)), 86'400'000);
  EXPECT_EQ(ToMilliseconds(Milliseconds(INT32_MAX)), INT32_MAX);
  EXPECT_EQ(ToMilliseconds(Milliseconds(2) - Duration(1)), 1);
  EXPECT_EQ(ToMilliseconds(Duration(1) - Milliseconds(2)), -1);
  EXPECT_EQ(ToSeconds(Milliseconds(1500)), 1.5);
}

TEST(TimeTest, NeverIsAfterEveryOtherInstant) {
  EXPECT_LT(Instant() + Seconds(9'000'000'000), kNever);
}

}  // namespace
}  // namespace conclave::raft
