// Writes a snapshot file without history (docs/internals/etcd/etcd-v3-snapshot-file.md), for the
// restore of an archive and the import from ZooKeeper. Blocks while its sink does.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvstore/backup/bolt_writer.h"
#include "kvstore/proto/backup.pb.h"
#include "server/backup/restore/digest.h"

namespace conclave::server {

// Takes the next bytes of a file. An error ends the operation with that error.
using ByteSink = absl::FunctionRef<absl::Status(std::string_view bytes)>;

// Everything of a snapshot without history, except its keys.
struct SnapshotOutline {
  int64_t revision = 1;
  uint64_t record_bytes = 0;               // of all records, counted as for BoltWriter::PagesFor
  std::map<uint64_t, int64_t> lease_ttls;  // by ID, in the order of the file
  conclavepb::BackupAuth auth;
  uint64_t cluster_id = 0;   // see kv::kSourceClusterKey; 0 leaves it out
  std::string history = {};  // see kv::kSourceHistoryKey; empty leaves it out
};

// Streams a snapshot that is compacted at its revision. Errors are those of the sink.
class SnapshotWriter {
 public:
  // Both arguments must outlive the writer.
  SnapshotWriter(const SnapshotOutline& outline, ByteSink sink);

  // Adds a record of the bucket "key". Records come in the order of their revisions.
  absl::Status Add(std::string_view revision_key, std::string_view record);
  // Writes the other buckets and the checksum.
  absl::Status Finish();

 private:
  void AddLeasesAndAuth();
  absl::Status Drain();

  const SnapshotOutline& outline_;
  const ByteSink sink_;
  kv::BoltWriter writer_;
  Digest digest_;
  std::string last_key_;
};

}  // namespace conclave::server
