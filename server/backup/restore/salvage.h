// `conclavectl snapshot salvage`: saves what is readable of a stopped member's store and WAL as a
// snapshot file without history. It does not change the member's data. Blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/salvage_store.h"

namespace conclave::server {

struct SalvageOptions {
  std::string data_directory;  // or its folder "member", also under the name of a kept copy
  std::string wal_directory;   // empty if the WAL is in the data directory
  std::string output;
  kv::ReportLoss report;
};

struct SalvageResult {
  int64_t revision = 0;
  uint64_t keys = 0;
  uint64_t replayed_entries = 0;
  uint64_t cluster_id = 0;  // 0 if the WAL is unreadable
  uint64_t term = 0;        // of the last entry
  uint64_t index = 0;
  bool diverged = false;  // the cluster had found that this member's state differs
};

// Returns the folder with the store of a member, if `path` is such a folder or a data directory.
std::optional<std::string> MemberFolderOf(FileSystem& fs, const std::string& path);

// Works in the directory OUTPUT.part, and removes it. Returns AlreadyExists if that or the output
// exists, FailedPrecondition if the member runs, DataLoss if nothing is readable, and the errors of
// the disks.
absl::StatusOr<SalvageResult> Salvage(FileSystem& fs, const SalvageOptions& options);

}  // namespace conclave::server
