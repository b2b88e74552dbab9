#include "conclave/signals.h"

#include <semaphore.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <thread>

#include "client/transport/blocked_signals.h"

namespace conclave {
namespace {

sem_t stop_signal_received;
std::atomic<pid_t> stop_signal_owner = 0;
std::atomic<bool> interrupted_before = false;

void HandleStopSignal(int number) {
  const int saved_errno = errno;
  if (getpid() != stop_signal_owner || (number == SIGINT && interrupted_before.exchange(true))) {
    std::signal(number, SIG_DFL);
    std::raise(number);
  }
  sem_post(&stop_signal_received);
  errno = saved_errno;
}

std::stop_token InstallStopHandlers() {
  sem_init(&stop_signal_received, /*pshared=*/0, /*value=*/0);
  stop_signal_owner = getpid();
  const std::stop_source source;
  {
    const core::BlockedSignals blocked;
    std::thread([stop = source] {
      while (sem_wait(&stop_signal_received) != 0) continue;
      std::stop_source(stop).request_stop();
    }).detach();
  }
  for (const int number : {SIGTERM, SIGINT}) {
    struct sigaction action {};
    if (sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_IGN) continue;
    action = {};
    action.sa_handler = HandleStopSignal;
    action.sa_flags = SA_RESTART;
    sigaction(number, &action, nullptr);
  }
  return source.get_token();
}

}  // namespace

std::stop_token StopOnSignals() {
  static const std::stop_token kToken = InstallStopHandlers();
  return kToken;
}

}  // namespace conclave
