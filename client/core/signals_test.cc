// Each case runs in a process of its own, because the handlers stay installed.
#include "conclave/signals.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <mutex>

namespace conclave {
namespace {

constexpr int kStopped = 7;

class StopOnSignalsDeathTest : public ::testing::Test {
 protected:
  StopOnSignalsDeathTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

  // Sends the signal twice, and exits once the token's stop is requested.
  static void SignalTwice(int number, decltype(SIG_DFL) inherited = SIG_DFL) {
    std::signal(SIGTERM, SIG_DFL);
    std::signal(number, inherited);
    const std::stop_token stop = StopOnSignals();
    if (stop.stop_requested()) _exit(1);
    std::raise(number);
    std::raise(number);
    std::raise(SIGTERM);
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait(lock, stop, [] { return false; });
    _exit(kStopped);
  }

  // Exits with the number of the signal that has terminated a forked child.
  static void TerminateAForkedChild() {
    std::signal(SIGTERM, SIG_DFL);
    StopOnSignals();
    const pid_t child = fork();
    if (child == 0) _exit(std::raise(SIGTERM));
    int status = 0;
    waitpid(child, &status, 0);
    _exit(WIFSIGNALED(status) ? WTERMSIG(status) : 0);
  }
};

TEST_F(StopOnSignalsDeathTest, RepeatedSigtermsRequestTheStop) {
  EXPECT_EXIT(SignalTwice(SIGTERM), ::testing::ExitedWithCode(kStopped), "");
}

TEST_F(StopOnSignalsDeathTest, ASecondSigintTerminates) {
  EXPECT_EXIT(SignalTwice(SIGINT), ::testing::KilledBySignal(SIGINT), "");
}

TEST_F(StopOnSignalsDeathTest, AnIgnoredSignalStaysIgnored) {
  EXPECT_EXIT(SignalTwice(SIGINT, SIG_IGN), ::testing::ExitedWithCode(kStopped), "");
}

TEST_F(StopOnSignalsDeathTest, AForkedChildCanStillBeTerminated) {
  EXPECT_EXIT(TerminateAForkedChild(), ::testing::ExitedWithCode(SIGTERM), "");
}

}  // namespace
}  // namespace conclave
