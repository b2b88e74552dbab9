// The file in which a member records its history. Unlike the store's record, it survives a crash
// before the next flush, and the loss of the store. These functions block.
#pragma once

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

// Returns the file in `folder`, which is member/ or a kept copy of it, or nothing if it is missing
// or corrupt.
std::optional<peerpb::HistoryFile> ReadHistoryFile(FileSystem& fs, const std::string& folder);

// Replaces the file durably. Returns the disk's error.
absl::Status WriteHistoryFile(FileSystem& fs, const std::string& folder,
                              const peerpb::HistoryFile& file);

}  // namespace conclave::server
