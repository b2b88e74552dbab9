// Finds the CPU and memory limits of the container or systemd unit that this process runs in.
// It reads small files of the kernel, so call it at startup.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace conclave::server {

// Returns the lowest limit of this process's cgroup and its visible ancestors, for cgroup v1 and
// v2. Returns nullopt if there is none, or if it cannot be read. `root` precedes every path.
std::optional<uint64_t> ReadMemoryLimit(const std::string& root = "");

// Returns the number of cores that this process can keep busy: those of its CPU affinity, or the
// lowest CPU quota of its cgroups, rounded down. The result is at least 1.
size_t UsableCores(const std::string& root = "");

// Returns the machine's physical memory, or `limit` if that is lower.
uint64_t UsableMemory(std::optional<uint64_t> limit);

// Returns the default size of a buffer: `usual`, but at most an eighth of `limit`, down to 8 MiB.
uint64_t BufferBytesWithin(std::optional<uint64_t> limit, uint64_t usual);

}  // namespace conclave::server
