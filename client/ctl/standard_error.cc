#include "client/ctl/terminal_text.h"

#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace conclave::ctl {
namespace {

std::atomic<bool> tolerates_stalled_log = false;
std::atomic<bool> log_write_pending = false;

// Uses a thread, because O_NONBLOCK would also apply to the service's writes.
void StartLogWrite(std::string text) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  try {
    std::thread([text = std::move(text)] {
      [[maybe_unused]] const ssize_t size = write(STDERR_FILENO, text.data(), text.size());
      log_write_pending = false;
    }).detach();
  } catch (const std::system_error&) {
    log_write_pending = false;
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace

void WriteStandardError(std::string text) {
  if (!tolerates_stalled_log) {
    std::fwrite(text.data(), 1, text.size(), stderr);
    return;
  }
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  if (log_write_pending.exchange(true)) return;
  StartLogWrite(std::move(text));
  // A file on a stalled disk always polls as writable, so the wait has a limit too.
  constexpr int kWaitMs = 500;
  pollfd log{STDERR_FILENO, POLLOUT, 0};
  for (int waited = 0; waited < kWaitMs && log_write_pending && poll(&log, 1, 20) > 0; ++waited) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void TolerateStalledLog() { tolerates_stalled_log = true; }

}  // namespace conclave::ctl
