// Finds out which process dialled: all members know one address of each other, so only the kernel
// can tell who is at the other end of a connection. Reads /proc, for processes of the
// same user; any lane.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/time.h"

namespace conclave::links {

// The number that the kernel gave to the socket at the other end of `socket`, an IPv4 connection
// within this machine; 0 if it is closed.
uint64_t InodeOfOtherEnd(int socket);

// Returns the sockets that these processes have open: the name of the process by the inode.
std::map<uint64_t, std::string> SocketsOfProcesses(const std::map<std::string, pid_t>& processes);

// Finds the sockets of programs. A program is a process, the session that it leads, if any, and all
// their descendants.
class ProgramSockets {
 public:
  explicit ProgramSockets(std::map<pid_t, std::string> names_by_session = {})
      : names_(std::move(names_by_session)) {}

  // Returns those of the sockets that programs have open: the name of the program by the inode. A
  // process also belongs to a program if its arguments or environment contain one of the addresses.
  std::map<uint64_t, std::string> Find(std::set<uint64_t> inodes,
                                       const std::map<std::string, std::string>& names_by_address,
                                       Instant now);

 private:
  // Returns the session of the program that the process belongs to, or 0.
  pid_t SessionOf(pid_t pid) const;
  // Adds the processes that have started since the last call to `sessions_`.
  void FindNewProcesses(bool lists_all, Instant now);
  void ListAllProcesses();

  std::map<pid_t, std::string> names_;
  std::map<pid_t, pid_t> sessions_;  // of the known processes, because /proc is slow
  pid_t last_dialler_ = 0;
  Instant lists_all_at_{};
  // The kernel assigns a pid before the process is visible, so each pid is tried for a while. All
  // pids up to `settled_pid_` are done, and those up to `settling_pid_` will be at `settles_at_`.
  pid_t settled_pid_ = 0;
  pid_t settling_pid_ = 0;
  Instant settles_at_{};
};

}  // namespace conclave::links
