// The small parts of conclave-chaos-clients.
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/manual_executor.h"
#include "gtest/gtest.h"
#include "jepsen-style-tests/tools/chaos/clients/compare.h"
#include "jepsen-style-tests/tools/chaos/clients/inner_lane.h"
#include "jepsen-style-tests/tools/chaos/clients/lines.h"
#include "jepsen-style-tests/tools/chaos/clients/load.h"
#include "jepsen-style-tests/tools/chaos/clients/meter.h"
#include "jepsen-style-tests/tools/chaos/clients/rate_limit.h"

namespace conclave::chaos {
namespace {

using checker::Outcome;
using checker::Verdict;

TEST(MeterTest, TellsEachSecondOnce) {
  Meter meter;
  for (int64_t us = 1; us <= 100; ++us) meter.Count(Outcome::kOk, us * 1000);
  int told = 0;
  meter.AwaitOk([&] { ++told; });
  meter.Count(Outcome::kFail, 7'000'000);
  meter.Count(Outcome::kInfo, 7'000'000);
  const SecondOfCalls second = meter.Take();
  EXPECT_EQ(second.ok, 100u);
  EXPECT_EQ(second.fail, 1u);
  EXPECT_EQ(second.info, 1u);
  EXPECT_EQ(second.p50_us, 51);
  EXPECT_EQ(second.p99_us, 100);
  EXPECT_EQ(second.max_us, 100);
  EXPECT_EQ(meter.Take().ok, 0u);
  EXPECT_EQ(meter.total(), 102u);
  EXPECT_EQ(told, 0);
  for (int i = 0; i < 2; ++i) meter.Count(Outcome::kOk, 1000);
  EXPECT_EQ(told, 1);
}

TEST(CompareTest, HoldsMembersToOneRevisionAndOneHash) {
  const MemberCopy first{.member = "a", .revision = 7, .compacted = 3, .hash = 12};
  MemberCopy second = first;
  second.member = "b";
  const auto same = CompareCopies({first, second});
  ASSERT_TRUE(same.has_value());
  EXPECT_TRUE(same->passed());
  EXPECT_EQ(same->checked, 2u);

  second.hash = 13;
  EXPECT_EQ(CompareCopies({first, second})->anomaly, "state-diverged");
  // What was compacted is not hashed.
  second.compacted = 4;
  EXPECT_FALSE(CompareCopies({first, second}).has_value());
  second.revision = 8;
  const auto ahead = CompareCopies({first, second});
  ASSERT_TRUE(ahead.has_value());
  EXPECT_EQ(ahead->anomaly, "revisions-diverged");
  EXPECT_EQ(ahead->explanation, "the same write has revision 7 in a, and 8 in b");
}

TEST(RateLimitTest, CountsCallsAndDoesNotCatchUp) {
  RateLimit limit(1000);
  int64_t now_ns = 1'000'000'000;
  int64_t calls = 0;
  for (const int64_t begun_ns = now_ns; now_ns < begun_ns + 1'000'000'000;) {
    for (int i = 0; i < 1 + calls % 3; ++i) limit.Called();
    calls += 1 + calls % 3;
    now_ns += limit.RestFor(0, now_ns).count() + 1000;
  }
  EXPECT_NEAR(static_cast<double>(calls), 1000, 30);
  // The cluster did not answer for long.
  now_ns += 10'000'000'000;
  limit.Called();
  int at_once = 0;
  for (; limit.RestFor(0, now_ns) == Duration::zero(); ++at_once) limit.Called();
  EXPECT_LT(at_once, 30);
  EXPECT_GT(limit.RestFor(5, now_ns + 1'000'000'000), Milliseconds(10));
}

TEST(LoadTest, SharesTheRateOut) {
  const auto shares = ShareOut({FindWorkload("register"), FindWorkload("lock")}, 5000);
  ASSERT_EQ(shares.size(), 2u);
  EXPECT_EQ(shares[0].workload->name, "lock");
  EXPECT_EQ(shares[0].instances, 1u);
  EXPECT_EQ(shares[0].rate, 100);
  EXPECT_EQ(shares[1].rate * static_cast<double>(shares[1].instances), 4900);
  EXPECT_GT(shares[1].instances, 5u);
  EXPECT_EQ(FindWorkload("nothing"), nullptr);
}

TEST(InnerLaneTest, StandsStillAlone) {
  ManualExecutor outer;
  std::string ran;
  InnerLane lane(&outer);
  lane.Post([&] { ran += "a"; });
  outer.RunPosted();
  lane.Pause();
  lane.Post([&] { ran += "b"; });
  lane.RunAt(outer.Now() + Seconds(1), [&] { ran += "c"; });
  const TimerId canceled = lane.RunAt(outer.Now() + Seconds(1), [&] { ran += "!"; });
  outer.Post([&] { ran += "other "; });
  outer.Advance(Seconds(2));
  EXPECT_EQ(ran, "aother ");
  lane.CancelTimer(canceled);
  lane.Resume();
  outer.RunPosted();
  EXPECT_EQ(ran, "aother bc");
}

TEST(InnerLaneTest, WhatItsTasksHoldEndsWithIt) {
  ManualExecutor outer;
  const auto held = std::make_shared<int>();
  {
    InnerLane lane(&outer);
    lane.Post([held] { FAIL(); });
    lane.RunAt(outer.Now() + Seconds(1), [held] { FAIL(); });
    lane.End();
    outer.Advance(Seconds(2));
    EXPECT_EQ(held.use_count(), 3);
    lane.Clear();
    EXPECT_EQ(held.use_count(), 1);
    lane.Post([held] { FAIL(); });
    EXPECT_EQ(held.use_count(), 1);
    std::thread([&] { lane.Post([held] { FAIL(); }); }).join();
    EXPECT_EQ(held.use_count(), 2);
  }
  EXPECT_EQ(held.use_count(), 1);
  outer.Advance(Seconds(2));
}

TEST(LinesTest, AViolationNamesItsOperations) {
  const JudgedWorkload judged{
      "register",
      {.checker = "linearizability",
       .verdict = Verdict::kFail,
       .anomaly = "stale-read",
       .explanation = "\xff",
       .checked = 7,
       .unit = "operations",
       .operations = {
           {.process = 3,
            .called_ns = 500'000'000,
            .returned_ns = 1'000'000'000,
            .text = "k: read \"v\""},
           {.process = 4, .called_ns = 0, .outcome = Outcome::kInfo, .text = "k: delete"}}}};
  EXPECT_EQ(VerdictLine(judged, 1'000'000'000),
            R"({"is":"verdict","workload":"register","checker":"linearizability","verdict":"FAIL",)"
            R"("anomaly":"stale-read","explanation":")"
            "\xef\xbf\xbd"
            R"(","checked":7,"unit":"operations","operations":[)"
            R"({"process":"client 3","called_at_s":1.5,"returned_at_s":2.0,"outcome":"ok",)"
            R"("text":"k: read \"v\""},)"
            R"({"process":"client 4","called_at_s":1.0,"returned_at_s":null,"outcome":"info",)"
            R"("text":"k: delete"}]})"
            "\n");
}

}  // namespace
}  // namespace conclave::chaos
