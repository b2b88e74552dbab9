#include "base/posix_executor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <future>
#include <memory>
#include <vector>

#include "base/posix_clock.h"
#include "base/test_latch.h"

namespace conclave {
namespace {

using ::testing::ElementsAre;

TEST(PosixExecutorTest, TasksRunInOrderOnAThreadOfItsOwn) {
  std::vector<int> order;
  std::thread::id thread;
  {
    PosixExecutor lane("test");
    lane.Post([&] {
      thread = std::this_thread::get_id();
      lane.Post([&] { order.push_back(3); });
      order.push_back(1);
    });
    lane.Post([&] { order.push_back(2); });
  }
  EXPECT_THAT(order, ::testing::UnorderedElementsAre(1, 2, 3));
  EXPECT_EQ(order.front(), 1);
  EXPECT_NE(thread, std::this_thread::get_id());
}

TEST(PosixExecutorTest, BulkWorkYieldsToOthersAndNobodyInheritsBeingPrompt) {
  // A process that was started with another policy keeps its scheduling as it is.
  const bool adjusted = sched_getscheduler(0) == SCHED_OTHER;
  const auto nice_of = [](PosixExecutor& lane) {
    std::promise<int> nice;
    lane.Post([&] { nice.set_value(getpriority(PRIO_PROCESS, static_cast<id_t>(gettid()))); });
    return nice.get_future().get();
  };
  PosixExecutor usual("usual");
  PosixExecutor bulk("bulk", Scheduling::kBulk);
  PosixExecutor prompt("prompt", Scheduling::kPrompt);
  PosixExecutor yielding("yielding", Scheduling::kYielding);
  const auto nicer_by = [&](int steps) {
    constexpr int kNicest = 19;
    return std::min(nice_of(usual) + (adjusted ? steps : 0), kNicest);
  };
  EXPECT_EQ(nice_of(bulk), nicer_by(5));
  EXPECT_EQ(nice_of(yielding), nicer_by(10));
  EXPECT_EQ(nice_of(prompt), nice_of(usual));
  const auto made_on = [](PosixExecutor& lane, Scheduling scheduling) {
    std::promise<std::unique_ptr<PosixExecutor>> made;
    lane.Post([&] { made.set_value(std::make_unique<PosixExecutor>("made", scheduling)); });
    return made.get_future().get();
  };
  EXPECT_EQ(nice_of(*made_on(bulk, Scheduling::kBulk)), nice_of(bulk));
  EXPECT_EQ(nice_of(*made_on(bulk, Scheduling::kYielding)), nice_of(yielding));
  // Linux below 6.12 knows no slices, and says 0.
  const auto slice_of = [](PosixExecutor& lane) {
    std::promise<uint64_t> slice;
    lane.Post([&] {
      uint64_t attributes[6] = {sizeof(attributes)};  // sched_setattr(2): the runtime is the fourth
      EXPECT_EQ(syscall(SYS_sched_getattr, 0, attributes, sizeof(attributes), 0), 0);
      slice.set_value(attributes[3]);
    });
    return slice.get_future().get();
  };
  const uint64_t usual_slice = slice_of(usual);
  EXPECT_EQ(slice_of(prompt), adjusted && usual_slice != 0 ? 100'000u : usual_slice);
  EXPECT_EQ(slice_of(bulk), usual_slice);
  EXPECT_EQ(slice_of(*made_on(prompt, Scheduling::kUsual)), usual_slice);
}

TEST(PosixExecutorTest, TheEndRunsWhatIsPostedAndWhatThatPosts) {
  int ran = 0;
  {
    PosixExecutor lane("test");
    lane.Post([&] {
      lane.Post([&] {
        ++ran;
        lane.Post([&] { ++ran; });
      });
    });
  }
  EXPECT_EQ(ran, 2);
}

TEST(PosixExecutorTest, TimersRunWhenDueInTheOrderOfTimeUnlessCancelled) {
  std::vector<int> order;
  Instant start, end;
  TestLatch finished(1);
  PosixExecutor lane("test");
  lane.Post([&] {
    start = lane.Now();
    lane.RunAt(start + Milliseconds(20), [&] {
      order.push_back(2);
      end = lane.Now();
      finished.count_down();
    });
    lane.RunAt(start + Milliseconds(10), [&] { order.push_back(1); });
    const TimerId cancelled = lane.RunAt(start + Milliseconds(5), [&] { order.push_back(0); });
    lane.CancelTimer(cancelled);
    lane.CancelTimer(cancelled);
  });
  finished.wait();
  EXPECT_THAT(order, ElementsAre(1, 2));
  EXPECT_GE(end - start, Milliseconds(20));
}

TEST(PosixExecutorTest, ATimerDueAtOnceNeedsNoOtherWakeUp) {
  TestLatch finished(1);
  PosixExecutor lane("test");
  lane.Post([&] { lane.RunAt(lane.Now(), [&] { finished.count_down(); }); });
  finished.wait();
}

TEST(PosixExecutorTest, TheEndDoesNotWaitForTimers) {
  bool ran = false;
  {
    PosixExecutor lane("test");
    lane.Post([&] { lane.RunAt(lane.Now() + Seconds(3600), [&] { ran = true; }); });
  }
  EXPECT_FALSE(ran);
}

TEST(PosixClockTest, InstantsNeverGoBackAndWallTimeIsTheSystemsTime) {
  const PosixClock clock;
  Instant last = clock.Now();
  for (int i = 0; i < 1000; ++i) {
    const Instant now = clock.Now();
    ASSERT_GE(now, last);
    last = now;
  }
  EXPECT_NEAR(static_cast<double>(clock.WallMilliseconds()) / 1000,
              static_cast<double>(std::time(nullptr)), 60);
}

}  // namespace
}  // namespace conclave
