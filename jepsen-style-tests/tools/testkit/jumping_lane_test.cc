#include "jepsen-style-tests/tools/testkit/jumping_lane.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>
#include <vector>

#include "jepsen-style-tests/tools/testkit/stopwatch_for_test.h"

namespace conclave::testing {
namespace {

class JumpingLaneTest : public ::testing::Test {
 protected:
  // `task` runs when so much time has passed.
  void After(Duration duration, Task task) {
    lane_.Run([&] { lane_.RunAt(lane_.Now() + duration, std::move(task)); });
  }
  Duration Passed() const { return lane_.Now() - begun_; }

  JumpingLane lane_;
  const Instant begun_ = lane_.Now();
};

TEST_F(JumpingLaneTest, TimeStandsWhileNobodyWaits) {
  std::atomic<bool> rang = false;
  After(Milliseconds(1), [&] { rang = true; });
  lane_.Run([] {});
  EXPECT_FALSE(rang);
  EXPECT_EQ(Passed(), Duration::zero());
}

TEST_F(JumpingLaneTest, TimeJumpsToWhatSomebodyWaitsFor) {
  lane_.Await([this](Task done) { lane_.RunAt(lane_.Now() + Seconds(3600), std::move(done)); });
  EXPECT_EQ(Passed(), Seconds(3600));
}

TEST_F(JumpingLaneTest, AdvanceEndsWhenAllIsSettled) {
  std::vector<int> happened;
  std::atomic<bool> code_ran = false;
  std::promise<void> ran;
  const Stopwatch real;
  After(Seconds(2), [&] {
    happened.push_back(1);
    lane_.Post([&] {
      happened.push_back(2);
      std::thread([&, code = lane_.CountCode([&] { code_ran = true; })]() mutable {
        code();
        code = nullptr;
        ran.set_value();
      }).detach();
    });
  });
  After(Seconds(3), [&] { happened.push_back(4); });
  lane_.Advance(Seconds(2));
  EXPECT_EQ(happened, (std::vector<int>{1, 2}));
  EXPECT_TRUE(code_ran || real.CodeMayCountAsStuck());
  EXPECT_EQ(Passed(), Seconds(2));
  ran.get_future().wait();
}

TEST_F(JumpingLaneTest, CodeHoldsTimeBackUnlessItWaitsItself) {
  std::promise<void> go_on;
  std::promise<Duration> seen;
  const Stopwatch real;
  std::thread runs([&, code = lane_.CountCode([&] {
    go_on.get_future().wait();
    seen.set_value(Passed());
    lane_.Advance(Seconds(5));
  })]() mutable { code(); });
  std::thread waits([&] { lane_.Advance(Seconds(1)); });
  go_on.set_value();
  EXPECT_TRUE(seen.get_future().get() == Duration::zero() || real.CodeMayCountAsStuck());
  runs.join();
  waits.join();
  EXPECT_GE(Passed(), Seconds(5));
}

TEST_F(JumpingLaneTest, CodeThatWaitsForSomethingElseIsPassedOver) {
  std::promise<void> go_on;
  std::thread runs(
      [&, code = lane_.CountCode([&] { go_on.get_future().wait(); })]() mutable { code(); });
  lane_.Advance(Seconds(1));
  go_on.set_value();
  runs.join();
}

TEST_F(JumpingLaneTest, WhatIsLeftGoesWithTheLane) {
  const auto held = std::make_shared<int>(1);
  {
    JumpingLane lane;
    lane.Run([&] { lane.RunAt(lane.Now() + Seconds(1), [held] {}); });
  }
  EXPECT_EQ(held.use_count(), 1);
}

}  // namespace
}  // namespace conclave::testing
