// What a snapshot file holds, in the numbers that `etcdutl snapshot status` prints
// (docs/internals/etcd/etcd-v3-snapshot-file.md section 6): computed by reading all of it. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_reader.h"

namespace conclave::kv {

struct SnapshotStatus {
  uint32_t hash = 0;  // CRC-32C over the name of each bucket, its keys and its values
  int64_t revision = 0;
  uint64_t keys = 0;  // that live
  uint64_t size_bytes = 0;
  std::string version;  // of the store's layout; empty before etcd 3.6
};

// DataLoss if it is another program's database.
absl::Status CheckIsStore(const BoltReader& reader);

// Errors: those of CheckIsStore and of the reader, and DataLoss if a change cannot be read.
absl::StatusOr<SnapshotStatus> ReadSnapshotStatus(BoltReader& reader);

struct SnapshotSource {
  std::string cluster;  // see kSourceClusterKey; empty if the file has none
  std::string history;  // see kSourceHistoryKey; likewise
  int64_t compact_revision = 0;
};

// Reads the bucket "meta". Returns the reader's errors.
absl::StatusOr<SnapshotSource> ReadSnapshotSource(BoltReader& reader);

}  // namespace conclave::kv
