#include "client/ctl/guard/signal_witness.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "base/posix_launcher.h"
#include "client/ctl/guard/link.h"

namespace conclave::ctl {

SignalWitness::~SignalWitness() {
  Stop(plain_);
  Stop(titled_);
}

void SignalWitness::Poll(pid_t command) {
  Collect(plain_);
  Collect(titled_);
  Follow(command);
}

void SignalWitness::Collect(IdleProcess& process) {
  std::ifstream status("/proc/" + std::to_string(process.pid) + "/status");
  for (std::string word; status >> word && word != "ShdPnd:";) continue;
  std::uint64_t pending = 0;
  if (!(status >> std::hex >> pending) || pending == 0) return;
  for (int signal = 1; pending != 0; ++signal, pending >>= 1) {
    if ((pending & 1) != 0) process.received[signal] = BootTime();
  }
  // A blocked signal stays pending, so the next one needs a new process.
  Restart(process);
}

void SignalWitness::Follow(pid_t command) {
  // A command that keeps changing its title would cause restarts without end.
  constexpr int kChangesMax = 32;
  constexpr std::size_t kLengthMax = 100'000;  // of one argument
  if (command < 0 || title_changes_ > kChangesMax) return;
  std::ifstream file("/proc/" + std::to_string(command) + "/cmdline");
  std::string title;
  for (std::string word;
       std::getline(file, word, '\0') && title.size() + word.size() < kLengthMax;) {
    if (!word.empty()) title += " " + word;
  }
  if (title == titled_.title) return;
  titled_.title = title;
  if (++title_changes_ > kChangesMax || title.empty()) return Stop(titled_);
  Restart(titled_);
}

SignalWitness::Receivers SignalWitness::Take(int signal, std::chrono::nanoseconds time,
                                             std::chrono::nanoseconds now) {
  const auto has_received = [signal, time](const IdleProcess& process) {
    const auto received = process.received.find(signal);
    return received != process.received.end() && received->second > time - kWindow;
  };
  Receivers receivers = Receivers::kNone;
  if (has_received(plain_)) {
    receivers = Receivers::kAll;
  } else if (now < time + kWindow) {
    return Receivers::kNone;  // a service manager may not have reached `plain_` yet
  } else if (has_received(titled_)) {
    receivers = Receivers::kCommand;
  }
  plain_.received.erase(signal);
  titled_.received.erase(signal);
  return receivers;
}

void SignalWitness::Restart(IdleProcess& process) {
  Stop(process);
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return;
  const ScopedFd theirs(ends[0]);
  process.input.Reset(ends[1]);
  Launcher launcher;
  launcher.Pass(theirs.get(), STDIN_FILENO);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) launcher.Open("/dev/null", O_WRONLY, fd);
  launcher.NewProcessGroup();  // a signal for the tool's group does not reach the command
  launcher.BlockAllSignals();
  std::vector<std::string> arguments{"cat"};
  // `cat` gets to the second operand only at the end of its input, and no such file can exist.
  if (!process.title.empty()) arguments = {"cat", "-", "/dev/null/" + process.title};
  if (launcher.Start("/bin/cat", std::move(arguments), process.pid) != 0) process.pid = -1;
}

void SignalWitness::Stop(IdleProcess& process) {
  // The pid is safe to use only while it is a child that has not been reaped.
  const pid_t pid = std::exchange(process.pid, -1);
  if (pid > 0 && waitpid(pid, nullptr, WNOHANG) == 0 && kill(pid, SIGKILL) == 0) {
    waitpid(pid, nullptr, 0);
  }
}

}  // namespace conclave::ctl
