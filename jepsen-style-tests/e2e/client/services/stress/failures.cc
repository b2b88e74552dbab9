#include "jepsen-style-tests/e2e/client/services/stress/failures.h"

#include <fmt/format.h>

#include <cstdio>
#include <map>
#include <mutex>
#include <thread>

namespace conclave::stress {
namespace {

constexpr int kPrintedPerRule = 3;

std::mutex failures_mutex;
std::map<std::string, int> failures;

}  // namespace

void Fail(const std::string& rule, const std::string& details) {
  const std::lock_guard lock(failures_mutex);
  if (++failures[rule] <= kPrintedPerRule) fmt::print(stderr, "FAILED: {}: {}\n", rule, details);
}

bool ReportFailures() {
  const std::lock_guard lock(failures_mutex);
  for (const auto& [rule, count] : failures) fmt::print("FAILED {} times: {}\n", count, rule);
  return failures.empty();
}

bool Eventually(const std::function<bool()>& condition) {
  const auto limit = std::chrono::steady_clock::now() + kHangLimit;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > limit) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return true;
}

}  // namespace conclave::stress
