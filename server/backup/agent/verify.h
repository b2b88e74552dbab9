// Checks that a timeline can be restored. It reads every object, replays from each snapshot to the
// next, and compares all live keys. Blocks, and writes nothing to the archive.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

struct Verification {
  std::vector<std::string> problems;  // each names an object; at most 100
  size_t comparisons = 0;             // snapshots that equal the replay from the one before
  bool restores_newest = false;       // the last snapshot and its segments could be replayed
};

// Checks all objects, or only those that restores from the snapshot at index `first_snapshot` and
// from later ones need. An error means that the check could not run.
absl::StatusOr<Verification> VerifyTimeline(ObjectStore& store, const Timeline& timeline,
                                            const Workspace& workspace,
                                            std::optional<size_t> first_snapshot = {});

// Checks all objects while an agent may be pruning them. If it has pruned some meanwhile, this
// lists `timeline` again and repeats the check. Returns Aborted if each check has other problems.
absl::StatusOr<Verification> VerifyLiveTimeline(ObjectStore& store, Timeline& timeline,
                                                const Workspace& workspace);

}  // namespace conclave::backup
