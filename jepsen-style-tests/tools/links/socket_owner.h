// Finds out which process dialled: all members know one address of each other, so only the kernel
// can tell who is at the other end of a connection. Tests only. Reads /proc, for processes of the
// same user; any lane.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace conclave::links {

// The number that the kernel gave to the socket at the other end of `socket`, an IPv4 connection
// within this machine; 0 if it is closed.
uint64_t InodeOfOtherEnd(int socket);

// Returns the sockets that these processes have open: the name of the process by the inode.
std::map<uint64_t, std::string> SocketsOfProcesses(const std::map<std::string, pid_t>& processes);

// Returns the sockets that the processes of these sessions have open: the session by the inode.
std::map<uint64_t, pid_t> SocketsOfSessions(const std::set<pid_t>& sessions);

}  // namespace conclave::links
