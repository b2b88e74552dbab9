// Chooses the timeline, the revision and the snapshot of a restore, or explains why the archive
// cannot restore the requested point. Blocks, because it may read segments.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/replay.h"

namespace conclave::backup {

// Returns true if `timeline`, an element of `timelines`, belongs to a cluster that formed without
// the data of an earlier timeline, and has not been used for long.
bool IsOfEmptyCluster(const std::vector<Timeline>& timelines, const Timeline& timeline);

// Returns the timeline that `choice` names: by its name or number, or as "latest". An empty choice
// means the only one. These two ignore the timelines of empty clusters, and reject any other that
// may lack earlier data. Fails with FailedPrecondition, which lists the timelines.
absl::StatusOr<const Timeline*> ChooseTimeline(const std::vector<Timeline>& timelines,
                                               std::string_view choice);

// At most one is set. Neither means the newest revision.
struct RestoreTarget {
  std::optional<int64_t> revision = {};
  std::optional<int64_t> time_ms = {};
};

struct RestorePoint {
  Name snapshot;
  int64_t revision = 0;
  int64_t time_limit_ms = kAnyTime;  // for Replay::Advance
  int64_t marked_ms = 0;             // when the cluster was seen at the revision; 0 if unknown
  std::string warning = {};          // says which writes before the target time may be missing
};

// Fails with FailedPrecondition, which names the nearest valid targets and the missing object if
// there is one, or with the errors of ReadObject.
absl::StatusOr<RestorePoint> FindRestorePoint(ObjectStore& store, const Timeline& timeline,
                                              const RestoreTarget& target);

// Unix milliseconds, with both ends.
struct TimeRange {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
};

// Returns the times that can be restored, as far as a listing shows them. Gaps and long outages of
// the agent separate the ranges.
std::vector<TimeRange> RestorableTimes(const Timeline& timeline);

}  // namespace conclave::backup
