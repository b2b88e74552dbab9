// Recovers ZooKeeper's last state from its directories: the newest valid snapshot, and then every
// later transaction. It detects missing transactions from gaps in the zxids. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "server/backup/restore/zookeeper/import.h"
#include "server/backup/restore/zookeeper/source_tree.h"

namespace conclave::server::zkimport {

struct Recovered {
  SourceTree tree;
  ImportResult result = {};  // with the snapshot, the transactions and the last zxid
  int64_t epoch = 0;         // the highest that the files show: the upper half of a zxid
};

// Fails with the errors of Import that concern the input.
absl::StatusOr<Recovered> Recover(FileSystem& fs, const ImportOptions& options);

// Returns DataLoss with the problem and its remedy, or warns if the options allow the loss.
absl::Status ReportLoss(const ImportOptions& options, const std::string& problem,
                        const std::string& remedy = "import the files of another server");

}  // namespace conclave::server::zkimport
