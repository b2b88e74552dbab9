// `conclavectl snapshot salvage`: saves what is readable of a stopped member's store and WAL as a
// snapshot file without history. It does not change the member's data. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/salvage_store.h"

namespace conclave::server {

struct SalvageOptions {
  std::string data_directory;
  std::string wal_directory;  // empty if the WAL is in the data directory
  std::string output;
  kv::ReportLoss report;
};

struct SalvageResult {
  int64_t revision = 0;
  uint64_t keys = 0;
  uint64_t replayed_entries = 0;
};

// Works in the directory OUTPUT.part, and removes it. Returns AlreadyExists if that or the output
// exists, FailedPrecondition if the member runs, DataLoss if nothing is readable, and the errors of
// the disks.
absl::StatusOr<SalvageResult> Salvage(FileSystem& fs, const SalvageOptions& options);

}  // namespace conclave::server
