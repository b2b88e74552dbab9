#include "client/ctl/guard/signal_witness.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <fstream>
#include <string>

#include "base/posix_launcher.h"
#include "client/ctl/guard/link.h"

namespace conclave::ctl {

bool SignalWitness::Follow(pid_t command) {
  // A command that keeps changing its title would cause restarts without end.
  constexpr int kChangesMax = 32;
  constexpr std::size_t kLengthMax = 100'000;  // of one argument
  if (command < 0 || changes_ > kChangesMax) return false;
  std::ifstream file("/proc/" + std::to_string(command) + "/cmdline");
  std::string line;
  for (std::string word;
       std::getline(file, word, '\0') && line.size() + word.size() < kLengthMax;) {
    if (!word.empty()) line += " " + word;
  }
  if (line == command_line_) return false;
  command_line_ = ++changes_ > kChangesMax ? "" : line;
  return true;
}

void SignalWitness::Poll(pid_t command) {
  const bool is_outdated = Follow(command);
  std::ifstream status("/proc/" + std::to_string(pid_) + "/status");
  for (std::string word; status >> word && word != "ShdPnd:";) continue;
  std::uint64_t pending = 0;
  status >> std::hex >> pending;
  if (pending == 0 && !is_outdated) return;
  for (int signal = 1; pending != 0; ++signal, pending >>= 1) {
    if ((pending & 1) != 0) received_[signal] = BootTime();
  }
  // A blocked signal stays pending, so the next one needs a new process.
  Stop();
  Start();
}

bool SignalWitness::Take(int signal, std::chrono::nanoseconds time) {
  const auto received = received_.extract(signal);
  return !received.empty() && received.mapped() > time - kWindow;
}

void SignalWitness::Start() {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return;
  const ScopedFd theirs(ends[0]);
  input_.Reset(ends[1]);
  Launcher launcher;
  launcher.Pass(theirs.get(), STDIN_FILENO);
  for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) launcher.Open("/dev/null", O_WRONLY, fd);
  launcher.NewProcessGroup();  // a signal for the tool's group does not reach the command
  launcher.BlockAllSignals();
  // `cat` gets to the second operand only at the end of its input, and no such file can exist.
  if (launcher.Start("/bin/cat", {"cat", "-", "/dev/null/" + command_line_}, pid_) != 0) pid_ = -1;
}

void SignalWitness::Stop() {
  // The pid is safe to use only while it is a child that has not been reaped.
  if (pid_ > 0 && waitpid(pid_, nullptr, WNOHANG) == 0 && kill(pid_, SIGKILL) == 0) {
    waitpid(pid_, nullptr, 0);
  }
  pid_ = -1;
}

}  // namespace conclave::ctl
