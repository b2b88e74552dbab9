#include "base/net/container_limits.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <vector>

namespace conclave::server {
namespace {

// cgroup v1 writes "no limit" as a number just below 2^63.
constexpr uint64_t kUnlimitedMemory = uint64_t{1} << 62;

struct CgroupMount {
  bool is_v2 = false;
  std::string group;  // the cgroup at the top of the mount
  std::string directory;
};

bool ListsController(const std::string& list, const std::string& controller) {
  return ("," + list + ",").find("," + controller + ",") != std::string::npos;
}

// Decodes the octal escapes of mountinfo, such as \040 for a space.
std::string UnescapeMountPath(std::string path) {
  for (size_t i = 0; i + 3 < path.size(); ++i) {
    if (path[i] != '\\') continue;
    const int code = (path[i + 1] - '0') * 64 + (path[i + 2] - '0') * 8 + (path[i + 3] - '0');
    path.replace(i, 4, 1, static_cast<char>(code));
  }
  return path;
}

// A line is "ID PARENT DEVICE ROOT DIRECTORY OPTIONS... - TYPE SOURCE OPTIONS".
std::optional<CgroupMount> ParseCgroupMount(const std::string& line,
                                            const std::string& controller) {
  std::istringstream in(line);
  std::string skipped, group, directory, type, options;
  in >> skipped >> skipped >> skipped >> group >> directory;
  while (in && skipped != "-") in >> skipped;
  in >> type >> skipped >> options;
  if (type != "cgroup2" && (type != "cgroup" || !ListsController(options, controller)))
    return std::nullopt;
  return CgroupMount{type == "cgroup2", UnescapeMountPath(group), UnescapeMountPath(directory)};
}

// Returns the path of this process's cgroup below the mount. A line is "ID:CONTROLLERS:PATH".
std::optional<std::string> OwnCgroupIn(const CgroupMount& mount, const std::string& controller,
                                       const std::string& root) {
  const std::string top = mount.group == "/" ? "" : mount.group;
  std::ifstream in(root + "/proc/self/cgroup");
  std::string id, controllers, path;
  while (std::getline(in, id, ':') && std::getline(in, controllers, ':') &&
         std::getline(in, path)) {
    const bool matches =
        mount.is_v2 ? controllers.empty() : ListsController(controllers, controller);
    if (matches && (path + "/").starts_with(top + "/")) return path.substr(top.size());
  }
  return std::nullopt;
}

// Returns the directories of this process's cgroup and its visible ancestors.
std::vector<std::string> CgroupDirectories(const std::string& controller, const std::string& root) {
  std::vector<std::string> directories;
  std::ifstream mounts(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    const std::optional<CgroupMount> mount = ParseCgroupMount(line, controller);
    const auto own = mount ? OwnCgroupIn(*mount, controller, root) : std::nullopt;
    if (!own) continue;
    const std::string top = root + mount->directory;
    for (std::string group = *own;; group.resize(group.rfind('/'))) {
      directories.push_back(top + group);
      if (group.empty()) break;
    }
  }
  return directories;
}

}  // namespace

std::optional<uint64_t> ReadMemoryLimit(const std::string& root) {
  uint64_t lowest = kUnlimitedMemory;
  for (const std::string& directory : CgroupDirectories("memory", root)) {
    uint64_t bytes = 0;
    for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      if (std::ifstream(directory + name) >> bytes) lowest = std::min(lowest, bytes);
    }
    // In cgroup v1, this includes the ancestors that a container cannot see.
    std::ifstream statistics(directory + "/memory.stat");
    for (std::string name; statistics >> name >> bytes;) {
      if (name == "hierarchical_memory_limit") lowest = std::min(lowest, bytes);
    }
  }
  return lowest < kUnlimitedMemory ? std::optional(lowest) : std::nullopt;
}

size_t UsableCores(const std::string& root) {
  cpu_set_t allowed;
  int64_t cores = sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                      ? CPU_COUNT(&allowed)
                      : sysconf(_SC_NPROCESSORS_ONLN);
  for (const std::string& directory : CgroupDirectories("cpu", root)) {
    int64_t quota = 0, period = 0;
    if (!(std::ifstream(directory + "/cpu.max") >> quota >> period)) {
      std::ifstream(directory + "/cpu.cfs_quota_us") >> quota;
      std::ifstream(directory + "/cpu.cfs_period_us") >> period;
    }
    if (quota > 0 && period > 0) cores = std::min(cores, quota / period);
  }
  return static_cast<size_t>(std::max<int64_t>(cores, 1));
}

uint64_t UsableMemory(std::optional<uint64_t> limit) {
  // An unknown size is -1, and so no limit.
  const auto pages = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES));
  const auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return std::min(pages, limit.value_or(kUnlimitedMemory) / page_bytes) * page_bytes;
}

uint64_t BufferBytesWithin(std::optional<uint64_t> limit, uint64_t usual) {
  constexpr uint64_t kBufferBytesMin = 8 << 20;
  return limit ? std::min(usual, std::max(*limit / 8, kBufferBytesMin)) : usual;
}

}  // namespace conclave::server
