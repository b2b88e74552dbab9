#include "jepsen-style-tests/tools/links/socket_owner.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <set>
#include <sstream>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/strings/numbers.h"
#include "base/posix_scoped_fd.h"

namespace conclave::links {

namespace {

// Trying more pids than this takes longer than listing /proc.
constexpr pid_t kNewPidsMax = 1000;
constexpr Duration kPidSettlesAfter = Milliseconds(250);
// This removes the processes that have exited.
constexpr Duration kListsAllEvery = Seconds(2);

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

// Visits the entries of a folder whose names are numbers.
void ForEachNumberIn(const std::string& path,
                     absl::FunctionRef<void(int folder, const char* name, int number)> visit) {
  DIR* const folder = ::opendir(path.c_str());
  if (folder == nullptr) return;
  while (const dirent* const entry = ::readdir(folder)) {
    int number = 0;
    if (absl::SimpleAtoi(entry->d_name, &number)) visit(::dirfd(folder), entry->d_name, number);
  }
  ::closedir(folder);
}

// Returns the inodes of the sockets that a process has open.
std::set<uint64_t> SocketsOf(pid_t pid) {
  constexpr std::string_view kPrefix = "socket:[";
  std::set<uint64_t> inodes;
  ForEachNumberIn(fmt::format("/proc/{}/fd", pid), [&](int folder, const char* name, int /*fd*/) {
    char link[64] = {};
    if (::readlinkat(folder, name, link, sizeof(link) - 1) > 0 &&
        std::string_view(link).starts_with(kPrefix)) {
      inodes.insert(std::strtoull(link + kPrefix.size(), nullptr, 10));
    }
  });
  return inodes;
}

// Returns the number that starts `skipped` bytes after the last `mark` in a short file, or 0.
pid_t NumberAfterLast(char mark, size_t skipped, const std::string& path) {
  const ScopedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  char text[128] = {};
  if (!file.valid() || ::read(file.get(), text, sizeof(text) - 1) <= 0) return 0;
  const char* const found = std::strrchr(text, mark);
  if (found == nullptr || std::strlen(found) <= skipped) return 0;
  return static_cast<pid_t>(std::strtol(found + skipped, nullptr, 10));
}

// Returns 0 if the process has no parent or has exited. The file has "pid (name) S parent ...".
pid_t ParentOf(pid_t pid) { return NumberAfterLast(')', 4, fmt::format("/proc/{}/stat", pid)); }

// Returns the pid that the kernel has assigned last, or 0.
pid_t LastPid() { return NumberAfterLast(' ', 1, "/proc/loadavg"); }

// Returns false for a thread and for an unused pid. Signal 0 sends nothing.
bool IsProcess(pid_t pid) { return ::tgkill(pid, pid, 0) == 0 || errno != ESRCH; }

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
      if (names_.contains(ancestor)) return ancestor;
      const pid_t session = ::getsid(ancestor);
      if (names_.contains(session)) return session;
      if (const auto known = sessions_.find(ancestor); known != sessions_.end())
        return known->second;
      if (ancestor == 1 || session == 0) return 0;
    }
  }
  return 0;
}

void ProgramSockets::ListAllProcesses() {
  std::set<pid_t> pids;
  ForEachNumberIn("/proc",
                  [&](int /*folder*/, const char* /*name*/, int pid) { pids.insert(pid); });
  std::erase_if(sessions_, [&](const auto& known) { return !pids.contains(known.first); });
  for (const pid_t pid : pids) {
    if (!sessions_.contains(pid)) sessions_.emplace(pid, SessionOf(pid));
  }
}

void ProgramSockets::FindNewProcesses(bool lists_all, Instant now) {
  const pid_t last = LastPid();
  const bool has_wrapped = last < settling_pid_;
  if (has_wrapped) {
    std::erase_if(sessions_, [](const auto& known) { return known.second == 0; });
    settled_pid_ = settling_pid_ = 0;
  }
  if (lists_all || now >= lists_all_at_ || settled_pid_ == 0 || last - settled_pid_ > kNewPidsMax) {
    ListAllProcesses();
    lists_all_at_ = now + kListsAllEvery;
  } else {
    for (pid_t pid = settled_pid_ + 1; pid <= last; ++pid) {
      if (!sessions_.contains(pid) && IsProcess(pid)) sessions_.emplace(pid, SessionOf(pid));
    }
  }
  if (now < settles_at_) return;
  settled_pid_ = std::exchange(settling_pid_, last);
  settles_at_ = now + kPidSettlesAfter;
}

std::map<uint64_t, std::string> ProgramSockets::Find(
    std::set<uint64_t> inodes, const std::map<std::string, std::string>& names_by_address,
    Instant now) {
  std::map<uint64_t, std::string> sockets;
  if (names_.empty() && names_by_address.empty()) return sockets;
  std::set<pid_t> searched;
  const auto search = [&](pid_t pid, const std::string& name) {
    if (inodes.empty() || name.empty() || !searched.insert(pid).second) return;
    for (const uint64_t inode : SocketsOf(pid)) {
      if (inodes.erase(inode) == 0) continue;
      sockets[inode] = name;
      last_dialler_ = pid;
    }
  };
  if (const auto last = sessions_.find(last_dialler_);
      last != sessions_.end() && last->second != 0) {
    search(last->first, names_.at(last->second));
    if (inodes.empty()) return sockets;
  }
  FindNewProcesses(/*lists_all=*/!names_by_address.empty(), now);
  // The latest processes come first, because many programs start one for each request.
  for (auto it = sessions_.rbegin(); it != sessions_.rend() && !inodes.empty(); ++it) {
    const auto [pid, session] = *it;
    if (session != 0) {
      if (IsProcess(pid)) search(pid, names_.at(session));
    } else if (!names_by_address.empty()) {
      search(pid, NameByAddress(pid, names_by_address));
    }
  }
  return sockets;
}

}  // namespace conclave::links
