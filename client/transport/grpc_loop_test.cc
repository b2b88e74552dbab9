#include "client/transport/grpc_loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <future>

#include "base/posix_clock.h"
#include "base/test_latch.h"

namespace conclave::core {
namespace {

TEST(GrpcLoopTest, WakesForEachTaskOfEachThread) {
  constexpr int kThreads = 4;
  constexpr int kTasks = 200;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  int count = 0;
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      for (int task = 0; task < kTasks; ++task) {
        std::promise<void> promise;
        const std::future<void> done = promise.get_future();
        loop->Post([&count, promise = std::move(promise)]() mutable {
          ++count;
          promise.set_value();
        });
        done.wait();
      }
    });
  }
  threads.clear();
  EXPECT_EQ(count, kThreads * kTasks);
}

TEST(GrpcLoopTest, RunsTimersInOrderAndNeverEarly) {
  std::vector<int> ran;
  std::promise<void> done;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  loop->Post([&] {
    for (const int delay : {3, 1, 2, 0}) {
      const Instant when = loop->Now() + Milliseconds(delay);
      const TimerId timer = loop->RunAt(when, [&, delay, when] {
        EXPECT_GE(loop->Now(), when);
        ran.push_back(delay);
        if (delay == 3) done.set_value();
      });
      if (delay == 2) loop->CancelTimer(timer);
    }
  });
  done.get_future().wait();
  EXPECT_THAT(ran, testing::ElementsAre(0, 1, 3));
}

TEST(GrpcLoopTest, ReadsTheClockBeforeEachTask) {
  std::promise<bool> fresh;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  Instant first_task_ended;
  loop->Post([&] {
    loop->Post([&] { first_task_ended = PosixClock().Now(); });
    loop->Post([&] { fresh.set_value(loop->Now() >= first_task_ended); });
  });
  EXPECT_TRUE(fresh.get_future().get());
}

TEST(GrpcLoopTest, RunsTimersWhileTasksNeverEnd) {
  std::promise<void> done;
  bool fired = false;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  std::function<void()> repeat = [&] { fired ? done.set_value() : loop->Post(repeat); };
  loop->Post([&] {
    loop->RunAt(loop->Now() + Milliseconds(1), [&] { fired = true; });
    repeat();
  });
  done.get_future().wait();
}

TEST(GrpcLoopTest, StopRunsTasksAndDropsTimers) {
  const auto captured = std::make_shared<int>(0);
  GrpcLoop::Handle handle = GrpcLoop::Start();
  handle->Post([loop = handle.get(), captured] {
    loop->RunAt(loop->Now() + Seconds(3600), [captured] { *captured = -1; });
    loop->Post([captured] { *captured = 1; });
  });
  handle.reset();
  EXPECT_EQ(*captured, 1);
  EXPECT_EQ(captured.use_count(), 1);
}

// `count` has no lock, so the thread sanitizer also checks that tasks never overlap.
TEST(GrpcLoopTest, TasksThatRunOnOtherThreadsKeepTheLoopsGuarantees) {
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  constexpr int kThreads = 4;
  constexpr int kTasks = 500;
  int count = 0;
  TestLatch timers(kThreads * kTasks);
  const auto task = [&] {
    EXPECT_TRUE(GrpcLoop::IsCurrent(loop.get()));
    ++count;
    loop->RunAt(loop->Now(), [&] {
      ++count;
      timers.count_down();
    });
  };
  std::vector<std::jthread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&] {
      for (int j = 0; j < kTasks; ++j) {
        while (!loop->TryRunHere(task)) std::this_thread::yield();
      }
      EXPECT_FALSE(GrpcLoop::IsCurrent(loop.get()));
    });
  }
  timers.wait();
  threads.clear();
  EXPECT_EQ(count, 2 * kThreads * kTasks);
}

}  // namespace
}  // namespace conclave::core
