// Files in a data directory that record why its data must never act as its member again. A mark
// holds the cluster ID, so --recover voids it. These functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "server/config/config.h"

namespace conclave::server {

enum class DataMark : uint8_t {
  kRolledBack,    // the log lacks entries that the member has acknowledged
  kCopy,          // another process has run as the same member
  kSuperseded,    // a restored or recovered cluster has replaced its own
  kContradicted,  // a rolled-back majority has replaced entries that it has committed
  kDisplaced,     // it has moved to an address of another cluster; at its own address it may start
  kRecovering,    // its log has removed the other members, but it has no new history yet
};

// Sets the mark durably. Returns the disk's error.
absl::Status SetDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id,
                         DataMark mark, std::string_view detail = {});

// Returns the detail of a mark in `member`, the folder of that name in a data directory. Returns
// nothing unless the mark is set for this cluster. A mark that cannot be read has an empty detail.
std::optional<std::string> ReadDataMark(FileSystem& fs, const std::string& member,
                                        uint64_t cluster_id, DataMark mark);

// Returns true if the mark is set for this cluster, or exists and cannot be read.
bool HasDataMark(FileSystem& fs, const ServerConfig& config, uint64_t cluster_id, DataMark mark);

// Removes all marks, for --force-new-cluster. Returns the disk's error.
absl::Status ClearDataMarks(FileSystem& fs, const ServerConfig& config);

}  // namespace conclave::server
