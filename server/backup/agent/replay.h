// Rebuilds the state of a store from an archive: a snapshot, and then the events of segments. No
// server and no clock take part, so revisions are exact and no lease expires. The live keys are
// kept in a temporary engine on disk, so memory does not grow with them. Every call blocks.
//
// DataLoss names the missing or corrupt object. Other errors come from the store, the disk or the
// progress function. A replay is useless after any error.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/engine/engine.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/snapshot_content.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

inline constexpr int64_t kAnyTime = std::numeric_limits<int64_t>::max();
// The TTL of a lease that had ended before the agent could ask for it.
inline constexpr int64_t kUnknownLeaseTtlSeconds = 2;

// The numbers of a written snapshot.
struct RestoredCounts {
  uint64_t keys = 0;
  uint64_t leases = 0;
  uint64_t users = 0;
};

class Replay {
 public:
  // Loads a snapshot of the timeline. The first three arguments must outlive the replay.
  static absl::StatusOr<std::unique_ptr<Replay>> Open(ObjectStore& store, const Timeline& timeline,
                                                      const Workspace& workspace,
                                                      const Name& snapshot);

  // Applies the events up to `revision`, which the segments must reach, and the users of the last
  // mark that is neither after `revision` nor after `time_ms`. Call it once at most.
  absl::Status Advance(int64_t revision, int64_t time_ms = kAnyTime);
  // Fails with DataLoss unless both have the same live keys, with the same values, revisions,
  // versions and lease IDs.
  absl::Status Compare(const Replay& other) const;
  // Writes the state as a snapshot file with the revision `final_revision`, which is at least the
  // replay's. Leases without keys are left out, because they may have been revoked.
  absl::StatusOr<RestoredCounts> Write(int64_t final_revision, ByteSink sink);

  // Returns true if the snapshot is from a release with the slow clock (kvstore/revision_clock.h).
  bool knows_slow_clock() const { return knows_slow_clock_; }
  // Makes Write mark its file as if it were.
  void AssumeSlowClock() { knows_slow_clock_ = true; }
  // Returns a line for each missing segment that Advance did not need.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  Replay(ObjectStore& store, const Timeline& timeline, const Workspace& workspace,
         const Name& snapshot);

  absl::Status Download(const std::string& path);
  absl::Status Load(kv::BoltReader& snapshot);
  absl::Status ApplySegment(const Name& name, const Segment& segment, int64_t revision,
                            int64_t time_ms);
  void TakeLease(const UsedLease& lease);
  // If the agent lost the cluster just after a put, the lease's TTL is in a later segment.
  absl::Status FindLaterTtls();
  absl::Status ApplyEvents(const Name& name, const Segment& segment, int64_t revision);
  absl::Status ApplyChange(std::string_view revision_key, const mvccpb::KeyValue& record);
  absl::Status SortByRevision(SnapshotOutline& outline, RestoredCounts& counts);
  absl::Status WriteBatch(size_t bytes_min);

  ObjectStore& store_;
  const Timeline& timeline_;
  const Workspace& workspace_;
  const Name base_;
  std::unique_ptr<ScratchFolder> folder_;
  std::unique_ptr<kv::Engine> engine_;
  kv::WriteBatch batch_;
  int64_t revision_;
  std::map<int64_t, uint64_t> digests_;  // of the revisions that later segments may repeat
  std::set<int64_t> unresolved_leases_;
  conclavepb::BackupAuth auth_;
  uint64_t marked_auth_version_ = 0;
  std::string history_;  // of the snapshot
  bool knows_slow_clock_ = false;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::backup
