// Reads one of ZooKeeper's transaction logs, and tells a write that a crash has interrupted from
// corruption. It holds one entry in memory. Blocks.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "server/backup/restore/zookeeper/source_tree.h"

namespace conclave::server::zkimport {

struct LogEnd {
  enum class Kind {
    kClean,
    kTorn,     // the last entry was not completely written, so it was not acknowledged
    kCorrupt,  // entries may be lost
  };
  Kind kind = Kind::kClean;
  uint64_t offset = 0;  // of the first byte that belongs to no valid entry
};

using VisitTransaction =
    absl::FunctionRef<absl::Status(const SourceTree::Header& header, std::string_view body)>;

// Visits the entries up to the first invalid one. Errors come from `visit` or from the disk.
absl::StatusOr<LogEnd> ReadLog(FileSystem& fs, const std::string& path, VisitTransaction visit);

}  // namespace conclave::server::zkimport
