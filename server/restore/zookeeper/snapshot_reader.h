// Reads one of ZooKeeper's snapshot files: sessions, ACLs, nodes with their parents first, and a
// checksum. It holds the tree in memory, but not the file. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "raft/base/file_system.h"
#include "server/restore/zookeeper/source_tree.h"

namespace conclave::server::zkimport {

struct SourceSnapshot {
  SourceTree tree;
  // The newest transaction that the file shows. The tree is inconsistent until the replay is there.
  int64_t newest_zxid = 0;
};

// Fails with DataLoss, which does not name the file, if it is truncated or corrupt. Other errors
// come from the disk.
absl::StatusOr<SourceSnapshot> ReadSnapshot(FileSystem& fs, const std::string& path);

}  // namespace conclave::server::zkimport
