// Turns the input of `snapshot status` and `snapshot restore` into a file with random access, which
// a bbolt database needs. A pipe or gzip data is copied to a temporary file. Blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"

namespace conclave::server {

// Returns the directory for large temporary files of a command that has no data directory.
std::string TemporaryDirectory(FileSystem& fs);

// Returns the name of the input for messages.
std::string NameOfSnapshotInput(const std::string& path);

// Returns the uncompressed content of `path`, or of standard input if that is "-". A temporary file
// is made in `temporary_directory` and unlinked at once, so nothing remains if the process dies.
// Fails with DataLoss if gzip data is truncated or corrupt, or if the content does not begin like a
// bbolt database. The error then names the file type. Other errors come from the disk.
absl::StatusOr<std::unique_ptr<File>> OpenSnapshotInput(FileSystem& fs, const std::string& path,
                                                        const std::string& temporary_directory);

// Returns `status`. If it reports a full disk, adds how much space the restore of a source of this
// uncompressed size needs.
absl::Status WithSpaceNeeded(const absl::Status& status, uint64_t source_bytes);

}  // namespace conclave::server
