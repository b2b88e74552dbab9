// Reads one of ZooKeeper's snapshot files: sessions, ACLs, nodes with their parents first, and a
// checksum. It holds the ACLs and one node in memory. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "server/backup/restore/zookeeper/source_tree.h"

namespace conclave::server::zkimport {

// Adds the nodes to `source`, and returns the newest transaction that the file shows. The tree is
// inconsistent until the replay is there, and useless after an error. Fails with DataLoss, which
// does not name the file, if it is truncated or corrupt. Other errors come from the disk.
absl::StatusOr<int64_t> ReadSnapshot(FileSystem& fs, const std::string& path, SourceTree& source);

}  // namespace conclave::server::zkimport
