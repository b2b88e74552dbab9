// Converts the files of a stopped ZooKeeper server to a snapshot file that holds the same tree
// (docs/guides/zookeeper.md). The same input gives the same bytes. Blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "server/backup/restore/zookeeper/external_sorter.h"

namespace conclave::server::zkimport {

struct ImportOptions {
  // Each is a directory of ZooKeeper's configuration, or the version-2 within it.
  std::string data_directory;
  std::string log_directory = {};  // empty: the data directory
  std::string output;
  // Turns missing transactions and invalid nodes from errors into warnings.
  bool allow_data_loss = false;
  std::function<void(const std::string& line)> warn = [](const std::string&) {};
  // Of the new cluster, for a warning. Negative: none.
  int64_t quota_bytes = -1;
  size_t sort_memory_bytes = kSortMemoryBytes;
};

struct ImportResult {
  std::string snapshot;  // the path of the one that was used; empty if there was none
  uint64_t transactions = 0;
  int64_t last_zxid = 0;
  uint64_t nodes = 0;        // with the system nodes
  uint64_t ephemerals = 0;   // that were left out
  int64_t revision = 0;      // of the output
  uint64_t store_bytes = 0;  // that count towards the quota
};

// The output appears only when it is complete. Fails with AlreadyExists if it exists, with NotFound
// if the input has none of ZooKeeper's files, with DataLoss if the tree would be incomplete, or
// with an error of the disk.
absl::StatusOr<ImportResult> Import(FileSystem& fs, const ImportOptions& options);

}  // namespace conclave::server::zkimport
