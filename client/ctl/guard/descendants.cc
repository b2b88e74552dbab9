#include "client/ctl/guard/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kGiveUpAfter{1};
constexpr std::chrono::milliseconds kPauseBetweenRounds{1};

std::string DirectoryOf(pid_t pid) { return "/proc/" + std::to_string(pid); }

// Returns the content of the file, or an empty string if it cannot be read.
std::string ReadFile(int directory, const std::string& path) {
  std::string text;
  const int fd = openat(directory, path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return text;
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0; (size = read(fd, buffer.data(), buffer.size())) > 0;) {
    text.append(buffer.data(), static_cast<std::size_t>(size));
  }
  close(fd);
  return text;
}

// Returns the entries of the directory whose names are numbers.
std::vector<pid_t> NumbersIn(const std::string& path) {
  std::vector<pid_t> numbers;
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return numbers;
  while (const dirent* const entry = readdir(directory)) {
    if (const pid_t number = std::atoi(entry->d_name); number > 0) numbers.push_back(number);
  }
  closedir(directory);
  return numbers;
}

std::optional<Process> ParseStat(const std::string& text) {
  // The second field is the program's name in parentheses, and may contain any character.
  const std::size_t name_end = text.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  Process process{.pid = std::atoi(text.c_str())};
  std::istringstream fields(text.substr(name_end + 1));
  std::string skipped;
  fields >> skipped >> process.parent >> process.group >> process.session;
  constexpr int kFieldsBeforeStartTime = 15;
  for (int i = 0; i < kFieldsBeforeStartTime; ++i) fields >> skipped;
  if (!(fields >> process.start_time)) return std::nullopt;
  return process;
}

std::optional<Process> ReadProcess(pid_t pid) {
  return ParseStat(ReadFile(AT_FDCWD, DirectoryOf(pid) + "/stat"));
}

bool Exists(const Process& process) {
  const std::optional<Process> now = ReadProcess(process.pid);
  return now && now->IsSame(process);
}

// Lists the children of processes. A kernel without CONFIG_PROC_CHILDREN needs a scan of all
// processes, which is done once for each object.
class ChildLists {
 public:
  ChildLists() : kernel_has_lists_(access("/proc/thread-self/children", R_OK) == 0) {
    if (kernel_has_lists_) return;
    for (const pid_t pid : NumbersIn("/proc")) {
      if (const auto process = ReadProcess(pid)) scanned_[process->parent].push_back(pid);
    }
  }

  std::vector<pid_t> Of(pid_t parent) {
    if (!kernel_has_lists_) return scanned_[parent];
    std::vector<pid_t> children;
    const std::string threads = DirectoryOf(parent) + "/task/";
    for (const pid_t thread : NumbersIn(threads)) {
      std::istringstream list(ReadFile(AT_FDCWD, threads + std::to_string(thread) + "/children"));
      for (pid_t child = 0; list >> child;) children.push_back(child);
    }
    return children;
  }

 private:
  const bool kernel_has_lists_;
  std::map<pid_t, std::vector<pid_t>> scanned_;
};

// Returns the descendants, and calls `visit` for each before its children are listed.
std::vector<Process> Walk(const Spared& spared, const std::function<void(const Process&)>& visit) {
  const Process self = ThisProcess();
  ChildLists children;
  std::vector<Process> found{self};
  std::set<pid_t> seen;
  for (std::size_t next = 0; next < found.size(); ++next) {
    const Process parent = found[next];
    for (const pid_t pid : children.Of(parent.pid)) {
      const std::optional<Process> child = ReadProcess(pid);
      if (!child) continue;
      // Either pid may have been reused since it was listed. The parent is checked after the child
      // was read, which proves that the child's parent field referred to it.
      const bool wanted = child->parent == self.pid ? !spared(*child)
                                                    : child->parent == parent.pid && Exists(parent);
      if (!wanted || !seen.insert(pid).second) continue;
      visit(*child);
      found.push_back(*child);
    }
  }
  found.erase(found.begin());
  return found;
}

// Returns false if /proc belongs to another PID namespace, so that kill() must not get its pids.
bool ProcShowsOwnPids() { return ThisProcess().pid == getpid(); }

}  // namespace

Process ThisProcess() {
  return ParseStat(ReadFile(AT_FDCWD, "/proc/self/stat")).value_or(Process{.pid = getpid()});
}

std::vector<Process> Descendants(const Spared& spared) {
  return Walk(spared, [](const Process&) {});
}

void SendSignal(const Process& process, int signal) {
  // The descriptor refers to one process, whatever happens to its pid.
  const int fd = open(DirectoryOf(process.pid).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  const std::optional<Process> now = ParseStat(ReadFile(fd, "stat"));
  if (now && now->IsSame(process) && syscall(SYS_pidfd_send_signal, fd, signal, nullptr, 0) != 0 &&
      errno != ESRCH && ProcShowsOwnPids()) {
    kill(process.pid, signal);  // Linux before 5.1, or a seccomp filter
  }
  close(fd);
}

bool KillDescendants(const Spared& spared) {
  const pid_t self = getpid();
  const bool own_pids = ProcShowsOwnPids();
  const auto kill_one = [self, own_pids](const Process& process) {
    if (!own_pids || process.parent != self) return SendSignal(process, SIGKILL);
    // A child's pid cannot be reused before it is reaped. One signal for the group that it leads
    // leaves the members no time to fork.
    kill(process.pid, SIGKILL);
    if (process.pid != getpgrp()) kill(-process.pid, SIGKILL);
  };
  std::set<std::pair<pid_t, std::uint64_t>> killed;
  auto last_progress = std::chrono::steady_clock::now();
  while (true) {
    while (waitpid(-1, nullptr, WNOHANG) > 0) {
    }
    // A walk can miss a process that forks or is reparented meanwhile. It cannot be empty then,
    // because an ancestor of that process is a child that has not been reaped.
    const std::vector<Process> found = Walk(spared, kill_one);
    if (found.empty()) return true;
    const std::size_t known = killed.size();
    for (const Process& process : found) killed.emplace(process.pid, process.start_time);
    if (killed.size() > known) {
      last_progress = std::chrono::steady_clock::now();
    } else if (std::chrono::steady_clock::now() > last_progress + kGiveUpAfter) {
      return false;
    } else {
      std::this_thread::sleep_for(kPauseBetweenRounds);
    }
  }
}

}  // namespace conclave::ctl
