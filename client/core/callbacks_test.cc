#include "client/core/callbacks.h"

#include <gtest/gtest.h>

#include <numeric>
#include <stdexcept>
#include <vector>

namespace conclave::core {
namespace {

TEST(CallbacksTest, RunsAllInOrderWhetherTheThreadSleepsOrNot) {
  std::vector<int> expected(1000);
  std::iota(expected.begin(), expected.end(), 0);
  std::vector<int> ran;
  Callbacks callbacks(nullptr);
  for (const int i : expected) {
    callbacks.Run([&ran, i] { ran.push_back(i); });
    if (i % 7 == 0) callbacks.Drain();
  }
  callbacks.Drain();
  EXPECT_EQ(ran, expected);
}

TEST(CallbacksTest, DoesNotCallTheExecutorWhileACallbackRuns) {
  std::vector<Task> scheduled;
  int ran = 0;
  Callbacks callbacks([&](Task task) { scheduled.push_back(std::move(task)); });
  callbacks.Run([&] { callbacks.Run([&] { ++ran; }); });
  ASSERT_EQ(scheduled.size(), 1);
  Task first = std::move(scheduled.front());
  first();
  EXPECT_EQ(ran, 1);
  EXPECT_EQ(scheduled.size(), 1);
}

TEST(CallbacksDeathTest, ExceptionTerminatesEvenIfTheExecutorWouldCatchIt) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto run = [] {
    Callbacks callbacks([](Task task) {
      try {
        task();
      } catch (const std::exception&) {
        std::_Exit(0);
      }
    });
    callbacks.Run([] { throw std::runtime_error("from a callback"); });
  };
  EXPECT_DEATH(run(), "terminate called");
}

}  // namespace
}  // namespace conclave::core
