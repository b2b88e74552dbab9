// Removes the objects of a timeline that no restore needs: expired ones, and the leftovers of
// failed uploads. Both functions block, fail as the store does, and can be repeated after an error.
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "server/backup/agent/agent.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

// Removes everything before the newest verified snapshot that is older than the retention. Needs no
// free space in the archive.
absl::Status PruneExpired(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                          const Workspace& workspace);

// Removes temporary files, and the parts of snapshots that have no manifest. They must belong to an
// `abandoned` snapshot, or be so old that no other agent is still uploading them.
absl::Status RemoveLeftovers(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                             const std::vector<Name>& abandoned);

}  // namespace conclave::backup
