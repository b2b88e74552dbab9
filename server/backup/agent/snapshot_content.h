// Reads the facts of a snapshot file that the archive depends on
// (docs/internals/etcd/etcd-v3-snapshot-file.md). Blocks. A corrupt file fails with DataLoss.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_reader.h"
#include "kvstore/proto/backup.pb.h"
#include "server/backup/restore/snapshot_writer.h"

namespace conclave::backup {

using server::ByteSink;
using server::SnapshotOutline;
using server::SnapshotWriter;

// Returns the revision of the store that the snapshot shows.
absl::StatusOr<int64_t> ReadRevision(kv::BoltReader& snapshot);
// Returns the snapshot's users and roles.
absl::StatusOr<conclavepb::BackupAuth> ReadAuth(kv::BoltReader& snapshot);
// Returns the number that a checkpoint reports as auth_version.
inline uint64_t VersionOf(const conclavepb::BackupAuth& auth) {
  return 2 * auth.revision() + (auth.enabled() ? 1 : 0);
}

}  // namespace conclave::backup
