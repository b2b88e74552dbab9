// Finds and signals the descendants of this process through /proc, in any process group or session.
// The process must be a child subreaper, so that orphans stay its descendants. It needs no
// privileges. One thread, which must be the only one that waits for children.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <vector>

namespace conclave::ctl {

// A process as /proc shows it. The pid and the start time identify it even if the pid is reused.
struct Process {
  pid_t pid = 0;
  std::uint64_t start_time = 0;
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;

  bool IsSame(const Process& other) const {
    return pid == other.pid && start_time == other.start_time;
  }
};

// Selects children of this process that are left alone, together with their descendants.
using Spared = std::function<bool(const Process& child)>;

// Returns this process.
Process ThisProcess();
// Returns the descendants that are not spared, parents first. Zombies are included.
std::vector<Process> Descendants(const Spared& spared);
// Sends the signal unless the process has exited. Never signals another process with the same pid.
void SendSignal(const Process& process, int signal);
// Kills and reaps all descendants that are not spared, including those that they start meanwhile.
// Returns false if some still exist after a second without progress: they belong to another user,
// or are blocked in the kernel.
bool KillDescendants(const Spared& spared);

}  // namespace conclave::ctl
