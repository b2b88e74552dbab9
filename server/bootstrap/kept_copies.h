// The data of the members that a node with --join has been before. The latest copy is
// <data-dir>/removed, and earlier ones of other histories are removed-1, removed-2 and so on. A
// separate WAL has the same name below --wal-dir, after a dot. These functions block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "server/config/config.h"

namespace conclave::server {

inline constexpr const char* kRemovedCopy = "/removed";
inline constexpr const char* kRemovedWalCopy = "/.removed";

// Deletes the latest copy if it provably has the history of the current member, and no entry that a
// rolled-back majority has replaced. Returns the disk's error.
absl::Status DeleteRedundantCopy(FileSystem& fs, const ServerConfig& config);

// Frees the name of the latest copy: deletes it if it is redundant, and otherwise renames it.
// Returns the disk's error.
absl::Status RetireLatestCopy(FileSystem& fs, const ServerConfig& config);

// Returns the folders of all copies.
std::vector<std::string> ListKeptCopies(FileSystem& fs, const ServerConfig& config);

}  // namespace conclave::server
