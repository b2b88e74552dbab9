#include "base/edit_distance.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(EditDistanceTest, CountsEachKindOfTypoOnce) {
  for (const char* typo : {"wach", "wattch", "wetch", "awtch", "wathc", "Watch"}) {
    EXPECT_EQ(EditDistance(typo, "watch"), 1u) << typo;
    EXPECT_EQ(EditDistance("watch", typo), 1u) << typo;
  }
  EXPECT_EQ(EditDistance("watch", "watch"), 0u);
  EXPECT_EQ(EditDistance("", "put"), 3u);
  EXPECT_EQ(EditDistance("kitten", "sitting"), 3u);
}

}  // namespace
}  // namespace conclave
