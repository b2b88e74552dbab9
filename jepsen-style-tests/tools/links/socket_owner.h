// Finds out which process dialled: all members know one address of each other, so only the kernel
// can tell who is at the other end of a connection. Tests only. Reads /proc, for processes of the
// same user; any lane.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace conclave::links {

// The number that the kernel gave to the socket at the other end of `socket`, an IPv4 connection
// within this machine; 0 if it is closed.
uint64_t InodeOfOtherEnd(int socket);

// Returns the sockets that these processes have open: the name of the process by the inode.
std::map<uint64_t, std::string> SocketsOfProcesses(const std::map<std::string, pid_t>& processes);

// Finds the sockets of programs. A program is a session and all descendants of its processes.
class ProgramSockets {
 public:
  explicit ProgramSockets(std::map<pid_t, std::string> names_by_session = {})
      : names_(std::move(names_by_session)) {}

  // Returns the open sockets: the name of the program by the inode. A process also belongs to a
  // program if its arguments or environment contain one of the addresses.
  std::map<uint64_t, std::string> Find(const std::map<std::string, std::string>& names_by_address);

 private:
  // Returns the session of the program that the process belongs to, or 0.
  pid_t SessionOf(pid_t pid) const;

  std::map<pid_t, std::string> names_;
  std::map<pid_t, pid_t> sessions_;  // of the processes in the last search, because /proc is slow
};

}  // namespace conclave::links
