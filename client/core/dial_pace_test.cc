#include "client/core/dial_pace.h"

#include <gtest/gtest.h>

#include <set>

namespace conclave::core {
namespace {

constexpr Instant kOutage(Seconds(100));

TEST(DialPaceTest, SpreadsClientsAndPutsUrgentSessionsFirst) {
  std::set<Duration> urgent, others;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    DialPace pace{Random(seed)};
    pace.SetDeadline(1, kOutage + Seconds(60));
    pace.SetDeadline(2, kOutage + Seconds(2));
    urgent.insert(pace.Pause(Seconds(1), kOutage));
    pace.Forget(2);
    others.insert(pace.Pause(Seconds(1), kOutage));
  }
  EXPECT_EQ(others.size(), 50u);
  EXPECT_LT(*urgent.rbegin(), *others.begin());
  EXPECT_LE(*others.rbegin(), Seconds(1));
}

TEST(DialPaceTest, PostponesAReconnectOnlyUnderOverload) {
  DialPace pace{Random(1)};
  const auto postpones = [&](Duration since, Duration late, bool busy) {
    return pace.Postponement(kOutage + since, kOutage + since + late, busy) > Duration::zero();
  };
  EXPECT_FALSE(postpones({}, Milliseconds(100), true)) << "the first connection";
  pace.OnDisconnected(kOutage);
  EXPECT_FALSE(postpones({}, Milliseconds(1), false));
  EXPECT_TRUE(postpones({}, Milliseconds(1), true));
  EXPECT_TRUE(postpones({}, Milliseconds(100), false));
  EXPECT_FALSE(postpones(Seconds(20), Milliseconds(100), false));
}

}  // namespace
}  // namespace conclave::core
