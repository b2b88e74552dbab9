#include "base/net/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace conclave::server {
namespace {

// cgroup v1 writes "no limit" as a number just below 2^63.
constexpr uint64_t kUnlimitedMemory = uint64_t{1} << 62;

struct CgroupMount {
  bool is_v2 = false;
  std::string group;  // the cgroup at the top of the mount
  std::string directory;
};

bool ListsMemory(const std::string& list) {
  return ("," + list + ",").find(",memory,") != std::string::npos;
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
std::optional<CgroupMount> ParseCgroupMount(const std::string& line) {
  std::istringstream in(line);
  std::string skipped, group, directory, type, options;
  in >> skipped >> skipped >> skipped >> group >> directory;
  while (in && skipped != "-") in >> skipped;
  in >> type >> skipped >> options;
  if (type != "cgroup2" && (type != "cgroup" || !ListsMemory(options))) return std::nullopt;
  return CgroupMount{type == "cgroup2", UnescapeMountPath(group), UnescapeMountPath(directory)};
}

// Returns the path of this process's cgroup below the mount. A line is "ID:CONTROLLERS:PATH".
std::optional<std::string> OwnCgroupIn(const CgroupMount& mount, const std::string& root) {
  const std::string top = mount.group == "/" ? "" : mount.group;
  std::ifstream in(root + "/proc/self/cgroup");
  std::string id, controllers, path;
  while (std::getline(in, id, ':') && std::getline(in, controllers, ':') &&
         std::getline(in, path)) {
    const bool matches = mount.is_v2 ? controllers.empty() : ListsMemory(controllers);
    if (matches && (path + "/").starts_with(top + "/")) return path.substr(top.size());
  }
  return std::nullopt;
}

uint64_t LimitOfCgroup(const std::string& directory) {
  uint64_t lowest = kUnlimitedMemory;
  for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
    uint64_t bytes = 0;
    if (std::ifstream(directory + name) >> bytes) lowest = std::min(lowest, bytes);
  }
  return lowest;
}

}  // namespace

std::optional<uint64_t> ReadMemoryLimit(const std::string& root) {
  uint64_t lowest = kUnlimitedMemory;
  std::ifstream mounts(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    const std::optional<CgroupMount> mount = ParseCgroupMount(line);
    const std::optional<std::string> own = mount ? OwnCgroupIn(*mount, root) : std::nullopt;
    if (!own) continue;
    const std::string top = root + mount->directory;
    for (std::string group = *own;; group.resize(group.rfind('/'))) {
      lowest = std::min(lowest, LimitOfCgroup(top + group));
      if (group.empty()) break;
    }
  }
  return lowest < kUnlimitedMemory ? std::optional(lowest) : std::nullopt;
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
