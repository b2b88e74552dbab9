#include "server/main_crash.h"

#include <execinfo.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <string_view>

#include "absl/debugging/failure_signal_handler.h"
#include "absl/debugging/stacktrace.h"
#include "absl/debugging/symbolize.h"
#include "server/logging/log_session.h"

namespace conclave::server {
namespace {

// Abseil's own unwinder needs frame pointers, which libc and LevelDB do not have.
int Unwind(void** frames, int* sizes, int depth_max, int skip, const void* /*context*/,
           int* dropped) {
  std::array<void*, 64> all{};
  const int first = skip + 1;  // also skips this function
  const int depth = std::clamp(backtrace(all.data(), all.size()) - first, 0, depth_max);
  if (depth > 0) std::copy_n(&all[first], depth, frames);
  if (sizes != nullptr) std::fill_n(sizes, depth, 0);
  if (dropped != nullptr) *dropped = 0;
  return depth;
}

// Collects the lines of the report, and logs them as one record when `line` is null. Logging can
// deadlock in a signal handler. But standard error has the report by then, and Abseil's alarm
// aborts the process after three seconds.
void LogReport(const char* line) {
  static std::array<char, 16384> report;
  static size_t size = 0;
  if (line == nullptr) return LogCrash({report.data(), size});
  size += std::string_view(line).copy(report.data() + size, report.size() - size);
}

}  // namespace

void ReportCrashes(const char* program) {
  absl::InitializeSymbolizer(program);
  void* frame = nullptr;
  backtrace(&frame, 1);  // the first call loads a library, which is not safe in a signal handler
  absl::SetStackUnwinder(Unwind);
  absl::FailureSignalHandlerOptions options;
  options.call_previous_handler = true;  // that of a sanitizer
  options.writerfn = LogReport;
  absl::InstallFailureSignalHandler(options);
  std::signal(SIGTERM, SIG_DFL);  // Abseil counts it as a failure
}

}  // namespace conclave::server
