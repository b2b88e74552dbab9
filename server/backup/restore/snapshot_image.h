// Opens and verifies a snapshot file: a bbolt database followed by its SHA-256
// (docs/internals/etcd/etcd-v3-snapshot-file.md section 1). The file member/snap/db in a data
// directory of etcd has no digest. Blocks.
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/bolt_reader.h"

namespace conclave::server {

enum class DigestCheck {
  kRequired,
  kRequiredOfSnapshots,  // accepts a file that looks like member/snap/db without one
  kLeftOut,              // whether there is one or not
};

struct SnapshotImage {
  std::unique_ptr<File> file;
  kv::BoltReader reader;  // reads `file`
  std::string digest;     // SHA-256 of the database as it was read
  bool verified = false;  // the file ends with the same digest
  // If valid, another thread is still verifying the file, and `digest` is the one at its end.
  // Commit nothing that was read from the file until this is OK.
  std::future<absl::Status> verifying = {};
};

// Opens `path` as OpenSnapshotInput does, and fails with its errors or those of BoltReader::Open.
// Fails with DataLoss, in the words of etcdutl, if the digest is missing or differs. A file of at
// least `concurrent_bytes_min` is verified while the caller reads it, see `verifying`.
absl::StatusOr<SnapshotImage> OpenSnapshotImage(FileSystem& fs, const std::string& path,
                                                DigestCheck check,
                                                const std::string& temporary_directory,
                                                uint64_t concurrent_bytes_min = UINT64_MAX);

}  // namespace conclave::server
