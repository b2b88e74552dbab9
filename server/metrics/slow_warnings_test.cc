#include "server/metrics/slow_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/manual_executor.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

TEST(SlowWarningsTest, OneLineASecondStandsForAll) {
  ManualExecutor lane;
  std::vector<std::string> lines;
  SlowWarnings warnings(
      &lane, Milliseconds(300), [&](std::string_view what, Duration elapsed, uint64_t others) {
        lines.push_back(fmt::format("{} {} {}", what, elapsed / Milliseconds(1), others));
      });
  warnings.OnEnded("quick", Milliseconds(300));
  for (const char* what : {"a", "b", "c"}) warnings.OnEnded(what, Milliseconds(301));
  lane.Advance(Seconds(1));
  warnings.OnEnded("d", Seconds(2));
  EXPECT_THAT(lines, ::testing::ElementsAre("a 301 0", "d 2000 2"));
}

}  // namespace
}  // namespace conclave::server
