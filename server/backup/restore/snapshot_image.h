// Opens and verifies a snapshot file: a bbolt database followed by its SHA-256
// (docs/internals/etcd/etcd-v3-snapshot-file.md section 1). The file member/snap/db in a data
// directory of etcd has no digest. Blocks.
#pragma once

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
};

// Opens `path` as OpenSnapshotInput does, and fails with its errors or those of BoltReader::Open.
// Fails with DataLoss, in the words of etcdutl, if the digest is missing or differs.
absl::StatusOr<SnapshotImage> OpenSnapshotImage(FileSystem& fs, const std::string& path,
                                                DigestCheck check,
                                                const std::string& temporary_directory);

}  // namespace conclave::server
