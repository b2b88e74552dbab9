#include "client/core/threads.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>

#include "client/transport/silent_port.h"

namespace conclave::core {
namespace {

// Returns the blocked signals of each thread of this process, by thread ID.
std::map<std::string, uint64_t> SignalMasks() {
  std::map<std::string, uint64_t> masks;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(thread.path() / "status");
    for (std::string word; status >> word;) {
      if (word == "SigBlk:") status >> std::hex >> masks[thread.path().filename()];
    }
  }
  return masks;
}

bool Blocks(uint64_t mask, int signal) { return (mask >> (signal - 1) & 1) != 0; }

// Makes `environment` start all its kinds of threads.
void Exercise(Environment& environment) {
  const SilentPort nobody(/*listens=*/false);
  std::unique_ptr<Connection> connection;
  std::promise<void> failed;
  environment.lane().Post([&] {
    connection = environment.transport().Connect(nobody.endpoint(), [&](const absl::Status&) {
      connection.reset();
      failed.set_value();
    });
  });
  environment.RunCallback([] {});
  failed.get_future().wait();
  environment.EndCallbacks();
}

// Runs `check` in a child process that then runs its exit handlers. Returns its result.
bool InChild(const std::function<bool()>& check) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    if (!check()) std::abort();
    std::exit(0);
  }
  int status = 0;
  // The exit code is ignored, because a leak checker reports what the parent's threads owned.
  return waitpid(child, &status, 0) == child && WIFEXITED(status);
}

TEST(ThreadsTest, AllThreadsBlockAsynchronousSignals) {
  std::thread([] {}).join();  // a sanitizer starts its own thread with the first one
  const std::map<std::string, uint64_t> before = SignalMasks();
  const std::unique_ptr<Environment> environment = MakeThreads({});
  Exercise(*environment);
  int new_threads = 0;
  for (const auto& [thread, mask] : SignalMasks()) {
    if (before.contains(thread)) continue;
    ++new_threads;
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGALRM, SIGUSR1, SIGRTMAX}) {
      EXPECT_TRUE(Blocks(mask, signal)) << "thread " << thread << ", signal " << signal;
    }
  }
  EXPECT_GE(new_threads, 2);
  const std::string caller = std::to_string(gettid());
  EXPECT_EQ(SignalMasks().at(caller), before.at(caller));
  environment->RunCallback(
      [] { EXPECT_FALSE(Blocks(SignalMasks().at(std::to_string(gettid())), SIGSEGV)); });
}

TEST(ThreadsTest, ForkedChildIsRecognizedAndCanExit) {
  const std::unique_ptr<Environment> environment = MakeThreads({});
  Exercise(*environment);
  EXPECT_TRUE(InChild([&] { return environment->InForkedChild(); }));
  EXPECT_FALSE(environment->InForkedChild());
  Exercise(*environment);
}

TEST(ThreadsTest, NewEnvironmentInAForkedChildStartsNoThread) {
  Exercise(*MakeThreads({}));
  EXPECT_TRUE(InChild([] {
    const size_t threads = SignalMasks().size();
    const std::unique_ptr<Environment> environment = MakeThreads({});
    return environment->InForkedChild() && SignalMasks().size() == threads;
  }));
}

TEST(ThreadsDeathTest, ChildOfAProcessWithoutClientsWorks) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");  // starts a fresh process
  const auto works = [] {
    const std::unique_ptr<Environment> environment = MakeThreads({});
    if (environment->InForkedChild()) return false;
    Exercise(*environment);
    return true;
  };
  EXPECT_EXIT(std::_Exit(InChild(works) ? 0 : 1), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace conclave::core
