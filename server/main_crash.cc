#include "server/main_signals.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <string_view>

#include "absl/debugging/failure_signal_handler.h"
#include "absl/debugging/stacktrace.h"
#include "absl/debugging/symbolize.h"
#include "fmt/format.h"
#include "server/logging/log_session.h"

namespace conclave::server {
namespace {

// Lets addr2line decode a trace without names, as after the program's file was replaced.
const void* load_address = nullptr;

// The signals that Abseil reports, and its handler for all of them.
constexpr std::array kFailureSignals = {SIGSEGV, SIGILL, SIGFPE, SIGABRT, SIGBUS, SIGTRAP};
void (*report_failure)(int, siginfo_t*, void*) = nullptr;
constexpr int kReportSecondsMax = 3;

// Abseil's own unwinder needs frame pointers, which libc and LevelDB do not have.
int Unwind(void** frames, int* sizes, int depth_max, int skip, const void*, int* dropped) {
  std::array<void*, 64> all{};
  const int first = skip + 1;  // also skips this function
  const int depth = std::clamp(backtrace(all.data(), all.size()) - first, 0, depth_max);
  std::copy_n(&all[first], depth, frames);
  if (sizes != nullptr) std::fill_n(sizes, depth, 0);
  if (dropped != nullptr) *dropped = 0;
  return depth;
}

// Collects the lines of the report, and logs them as one record when `line` is null. Logging can
// deadlock in a signal handler. But standard error has the report by then, and an alarm ends the
// process after kReportSecondsMax.
void LogReport(const char* line) {
  static std::array<char, 16384> report;
  static size_t size = 0;
  if (line != nullptr) {
    size += std::string_view(line).copy(report.data() + size, report.size() - size);
    return;
  }
  const auto written = fmt::format_to_n(report.data() + size, report.size() - size,
                                        "program loaded at {}", load_address);
  LogCrash(std::string_view(report.data(), written.out));
  // The kernel discards the signal that Abseil raises next, if this is the first process of a
  // container. The delay lets a real fault repeat, which still gives a core dump.
  if (getpid() == 1) ualarm(10'000, 0);
}

// Replaces Abseil's alarm in the first process of a container, where its SIGABRT has no effect. The
// alarm must precede the report, because a write to standard error can block for ever.
void ExitAfterReport() {
  for (const int signal : kFailureSignals) {
    struct sigaction action = {};
    sigaction(signal, nullptr, &action);
    report_failure = action.sa_sigaction;
    action.sa_sigaction = [](int number, siginfo_t* info, void* context) {
      std::signal(SIGALRM, [](int) { std::_Exit(128 + SIGABRT); });
      alarm(kReportSecondsMax);
      report_failure(number, info, context);
    };
    sigaction(signal, &action, nullptr);
  }
}

}  // namespace

void ReportCrashes(const char* program) {
  absl::InitializeSymbolizer(program);
  if (Dl_info info; dladdr(&load_address, &info) != 0) load_address = info.dli_fbase;
  void* frame = nullptr;
  backtrace(&frame, 1);  // the first call loads a library, which is not safe in a signal handler
  absl::SetStackUnwinder(Unwind);
  absl::FailureSignalHandlerOptions options;
  options.call_previous_handler = true;  // that of a sanitizer
  options.writerfn = LogReport;
  const bool is_first_process = getpid() == 1;
  options.alarm_on_failure_secs = is_first_process ? 0 : kReportSecondsMax;
  absl::InstallFailureSignalHandler(options);
  if (is_first_process) ExitAfterReport();
  std::signal(SIGTERM, SIG_DFL);  // Abseil counts it as a failure
}

}  // namespace conclave::server
