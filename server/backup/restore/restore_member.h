// Makes the data directory of a new member out of a snapshot: what `conclavectl snapshot restore`
// does. Each member of a new cluster restores the same snapshot, and then all start together. Their
// log begins after one entry that was never there, and which the store says it has applied: so a
// member that is added later gets the state from the others, and none takes an empty one for it.
// Blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/restore_store.h"
#include "server/backup/restore/snapshot_image.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"

namespace conclave::server {

struct RestoreRequest {
  std::string snapshot;  // path, or "-" for standard input
  DigestCheck digest = DigestCheck::kRequired;
  int64_t bump_revision = 0;  // with it, all revisions of the snapshot count as compacted
  std::optional<Identity> identity = {};  // of the new member, instead of the one the flags give
  std::optional<kv::RestoreClock> clock = {};  // as in RestoreOptions; the same for all members
  // Called on the calling thread, with units of work that never decrease. May be empty.
  std::function<void(uint64_t done, uint64_t total)> progress = {};
};

// `config` is completed; what counts of it are the names of member, cluster and directories. Errors
// are one line, and leave the directory as it was, but for the end of the process on the way: then
// no member starts on it, and the next call begins anew.
absl::StatusOr<kv::RestoredStore> RestoreMember(FileSystem& fs, const ServerConfig& config,
                                                const RestoreRequest& request);

}  // namespace conclave::server
