#include "jepsen-style-tests/tools/links/socket_owner.h"

#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>
#include <system_error>

#include "absl/strings/numbers.h"
#include "base/posix_scoped_fd.h"

namespace conclave::links {

namespace {

struct Ends {
  sockaddr_in local{};
  sockaddr_in remote{};
};

// Asks for this one socket, which takes microseconds. 0 if there is none, or nobody to ask.
uint64_t AskKernel(const Ends& ends) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 socket;
  } question{};
  question.header.nlmsg_len = sizeof(question);
  question.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  question.header.nlmsg_flags = NLM_F_REQUEST;
  question.socket.sdiag_family = AF_INET;
  question.socket.sdiag_protocol = IPPROTO_TCP;
  question.socket.idiag_states = ~0u;
  inet_diag_sockid& id = question.socket.id;
  id.idiag_sport = ends.local.sin_port;
  id.idiag_dport = ends.remote.sin_port;
  id.idiag_src[0] = ends.local.sin_addr.s_addr;
  id.idiag_dst[0] = ends.remote.sin_addr.s_addr;
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  const ScopedFd kernel(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!kernel.valid()) return 0;
  if (::send(kernel.get(), &question, sizeof(question), 0) < 0) return 0;
  alignas(nlmsghdr) char answer[1024];
  const ssize_t size = ::recv(kernel.get(), answer, sizeof(answer), 0);
  nlmsghdr header;
  inet_diag_msg found;
  if (size < static_cast<ssize_t>(NLMSG_HDRLEN + sizeof(found))) return 0;
  std::memcpy(&header, answer, sizeof(header));
  if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY) return 0;
  std::memcpy(&found, answer + NLMSG_HDRLEN, sizeof(found));
  return found.idiag_inode;
}

// As /proc/net/tcp writes an address: the kernel's number in hexadecimal, then the port.
std::string InHexadecimal(const sockaddr_in& address) {
  return fmt::format("{:08X}:{:04X}", address.sin_addr.s_addr, ntohs(address.sin_port));
}

// Searches a table of all sockets, whose addresses begin with `prefix`. That takes milliseconds.
uint64_t FindInTable(const char* path, const std::string& prefix, const Ends& ends) {
  const std::string wanted =
      prefix + InHexadecimal(ends.local) + " " + prefix + InHexadecimal(ends.remote);
  std::ifstream table(path);
  for (std::string line; std::getline(table, line);) {
    if (line.find(wanted) == std::string::npos) continue;
    std::istringstream fields(line);
    std::string skipped;
    for (int i = 0; i < 9; ++i) fields >> skipped;
    uint64_t inode = 0;
    fields >> inode;
    return inode;
  }
  return 0;
}

// For kernels that cannot be asked. Java's clients dial IPv4 addresses from IPv6 sockets.
uint64_t FindInTables(const Ends& ends) {
  const uint64_t inode = FindInTable("/proc/net/tcp", "", ends);
  if (inode != 0) return inode;
  return FindInTable("/proc/net/tcp6", fmt::format("{:024X}", htonl(0xffff)), ends);
}

// Returns the inodes of the sockets that a process has open.
std::set<uint64_t> SocketsOf(pid_t pid) {
  constexpr std::string_view kPrefix = "socket:[";
  std::set<uint64_t> inodes;
  std::error_code error;
  std::filesystem::directory_iterator it(fmt::format("/proc/{}/fd", pid), error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    std::error_code closed_meanwhile;
    const std::string link = std::filesystem::read_symlink(it->path(), closed_meanwhile).native();
    uint64_t inode = 0;
    if (link.starts_with(kPrefix) &&
        absl::SimpleAtoi(link.substr(kPrefix.size(), link.size() - kPrefix.size() - 1), &inode)) {
      inodes.insert(inode);
    }
  }
  return inodes;
}

// Returns 0 if the process has no parent or has exited.
pid_t ParentOf(pid_t pid) {
  std::ifstream status(fmt::format("/proc/{}/status", pid));
  pid_t parent = 0;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("PPid:") && absl::SimpleAtoi(line.substr(5), &parent)) break;
  }
  return parent;
}

// Returns the name for an address that the process was started with, or "".
std::string NameByAddress(pid_t pid, const std::map<std::string, std::string>& names) {
  if (names.empty()) return "";
  for (const char* const part : {"cmdline", "environ"}) {
    std::ifstream file(fmt::format("/proc/{}/{}", pid, part));
    for (std::string word; std::getline(file, word, '\0');) {
      for (const auto& [address, name] : names) {
        if (word.find(address) != std::string::npos) return name;
      }
    }
  }
  return "";
}

}  // namespace

uint64_t InodeOfOtherEnd(int socket) {
  Ends ends;
  socklen_t local_size = sizeof(ends.local);
  socklen_t remote_size = sizeof(ends.remote);
  // What is remote here is local there.
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&ends.remote), &remote_size) != 0 ||
      ::getpeername(socket, reinterpret_cast<sockaddr*>(&ends.local), &local_size) != 0) {
    return 0;
  }
  // One that cannot be asked answers like one that does not find the socket.
  static std::atomic<bool> can_be_asked = false;
  const uint64_t inode = AskKernel(ends);
  if (inode != 0) can_be_asked = true;
  return can_be_asked ? inode : FindInTables(ends);
}

std::map<uint64_t, std::string> SocketsOfProcesses(const std::map<std::string, pid_t>& processes) {
  std::map<uint64_t, std::string> sockets;
  for (const auto& [name, pid] : processes) {
    for (const uint64_t inode : SocketsOf(pid)) sockets.emplace(inode, name);
  }
  return sockets;
}

pid_t ProgramSockets::SessionOf(pid_t pid) const {
  // An ancestor that exits during the walk ends it early. The process has a new parent by then.
  for (int attempt = 0; attempt < 2; ++attempt) {
    for (pid_t ancestor = pid; ancestor > 0; ancestor = ParentOf(ancestor)) {
      const pid_t session = ::getsid(ancestor);
      if (names_.contains(session)) return session;
      if (ancestor == 1 || session == 0) return 0;
    }
  }
  return 0;
}

std::map<uint64_t, std::string> ProgramSockets::Find(
    const std::map<std::string, std::string>& names_by_address) {
  std::map<uint64_t, std::string> sockets;
  if (names_.empty() && names_by_address.empty()) return sockets;
  const std::map<pid_t, pid_t> known = std::exchange(sessions_, {});
  std::error_code error;
  std::filesystem::directory_iterator it("/proc", error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    pid_t pid = 0;
    if (!absl::SimpleAtoi(it->path().filename().native(), &pid)) continue;
    const pid_t session = sessions_[pid] = known.contains(pid) ? known.at(pid) : SessionOf(pid);
    const std::string name =
        session != 0 ? names_.at(session) : NameByAddress(pid, names_by_address);
    if (name.empty()) continue;
    for (const uint64_t inode : SocketsOf(pid)) sockets[inode] = name;
  }
  return sockets;
}

}  // namespace conclave::links
