// Converts the tree in a snapshot file to a data directory that ZooKeeper starts from
// (docs/guides/zookeeper.md). The same input gives the same bytes. The nodes are sorted
// on disk. Memory holds only the distinct ACLs and the parents of ephemeral nodes. Blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/bolt_reader.h"
#include "server/backup/restore/zookeeper/external_sorter.h"

namespace conclave::server::zkexport {

struct ExportOptions {
  std::string output;  // ZooKeeper's dataDir
  std::function<void(const std::string& line)> warn = [](const std::string&) {};
  size_t sort_memory_bytes = kSortMemoryBytes;
};

struct ExportResult {
  std::string snapshot;     // the path of ZooKeeper's snapshot
  int64_t revision = 0;     // of the input
  int64_t zxid = 0;         // at which ZooKeeper starts
  uint64_t nodes = 0;       // with the system nodes
  uint64_t ephemerals = 0;  // that were left out
};

// Writes the directory version-2 in the output, and removes it again after an error. Fails with
// AlreadyExists if that directory has files, with NotFound if the input has no tree, with DataLoss
// if the input is corrupt, or with an error of the disk.
absl::StatusOr<ExportResult> Export(FileSystem& fs, kv::BoltReader& input,
                                    const ExportOptions& options);

}  // namespace conclave::server::zkexport
