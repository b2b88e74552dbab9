// Starts a program with posix_spawn. The child inherits the environment, descriptors, signal mask
// and process group, except where a setter changes them. One thread at a time.
#pragma once

#include <spawn.h>

#include <csignal>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace conclave {

class Launcher {
 public:
  Launcher();
  ~Launcher();
  Launcher(const Launcher&) = delete;
  Launcher& operator=(const Launcher&) = delete;

  // These set the child's descriptor `target`, in the order of the calls. Passing a descriptor as
  // itself clears its FD_CLOEXEC. A file that is created gets the mode 0600.
  void Pass(int fd, int target) { posix_spawn_file_actions_adddup2(&files_, fd, target); }
  void Open(const char* path, int flags, int target) {
    posix_spawn_file_actions_addopen(&files_, target, path, flags, 0600);
  }

  // Makes the child the leader of a new process group, or of a new session.
  void NewProcessGroup() { flags_ |= POSIX_SPAWN_SETPGROUP; }
  void NewSession() { flags_ |= POSIX_SPAWN_SETSID; }

  // Replaces the child's signal mask.
  void SetSignalMask(const sigset_t& blocked);
  void BlockAllSignals();

  // Replaces the child's environment with these NAME=value strings.
  void SetEnvironment(std::vector<std::string> variables) { environment_ = std::move(variables); }

  // Starts `program`, from PATH if it has no slash. `arguments` begins with the process's name.
  // Returns 0 and sets `pid`, which the caller must reap, or returns an errno value.
  int Start(const std::string& program, std::vector<std::string> arguments, pid_t& pid);

 private:
  posix_spawn_file_actions_t files_{};
  posix_spawnattr_t attributes_{};
  int flags_ = 0;
  std::optional<std::vector<std::string>> environment_;
};

}  // namespace conclave
