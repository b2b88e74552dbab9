// Saves snapshots to the timeline that the Recorder writes, verifies them, and prunes what is older
// than the retention. It decides from a listing of the archive, so a restarted agent or a second
// one does not repeat work, and a new snapshot heals a lost or corrupt segment. One thread.
//
// Each step that is due starts as kUnlisted, lists the archive, and acts on the State of the newest
// snapshot. A new timeline is kMissing. A saved snapshot is kAhead until the Recorder has archived
// its revision, and then kUnverified. Verification makes it kVerified, kFlawed or kUnrestorable.
// Later damage makes a kVerified or kFlawed snapshot kUnrestorable. The next snapshot starts the
// cycle again. It is due after the interval, sooner after a failure, and at once if no snapshot
// leads to the archived revision.
//
// Verification comes before the next snapshot, or it would never run if snapshots take longer than
// their interval. A step therefore never saves in kAhead, and saves in kUnverified only if an error
// has interrupted the verification. The archive records only successful verifications, so a
// restarted agent repeats one that has failed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "server/backup/agent/agent.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/source.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

class Snapshotter {
 public:
  // The arguments must outlive the snapshotter.
  Snapshotter(Agent& agent, Source& source, ObjectStore& store, const Workspace& workspace)
      : agent_(agent), source_(source), store_(store), workspace_(workspace) {}

  // Does the next task that is due, which may take long, or returns at once. Call it several times
  // a second. After an error it waits longer each time, from a second to five minutes.
  absl::Status Step();

 private:
  enum class State : uint8_t {
    kUnlisted,      // there was no listing yet, or the last one has failed
    kMissing,       // the timeline has no snapshot
    kAhead,         // the events that its verification replays are not all archived
    kUnverified,    // it is verified in this step
    kVerified,      // it has a marker, and no damage was found since
    kFlawed,        // it can be restored, but its verification has found a problem
    kUnrestorable,  // it or a later segment cannot be replayed
  };

  bool IsDue(const AgentStatus& status) const;
  State Classify(const Timeline& timeline, int64_t archived_revision) const;
  absl::Status Maintain(const AgentStatus& status);
  // Updates the agent's status. Returns true if a snapshot leads to the archived revision.
  bool ReportCoverage(const Timeline& timeline, const AgentStatus& status, int64_t verified_ms);
  absl::Status DetectDamage(const Timeline& timeline);
  absl::Status ReadChangedSegments(const Timeline& timeline);
  int64_t TimeUntilSnapshotMs() const;
  int64_t TimeUntilListingMs(const Timeline& timeline) const;
  absl::Status Save(const Timeline& timeline, int64_t archived_revision);
  absl::Status Upload(const Timeline& timeline, const Name& name, File& file);
  absl::Status Verify(const Timeline& timeline);
  absl::Status Prune(Timeline timeline);
  absl::StatusOr<Timeline> List(const std::string& name);

  Agent& agent_;
  Source& source_;
  ObjectStore& store_;
  const Workspace& workspace_;

  State state_ = State::kUnlisted;
  Name newest_;  // the snapshot that `state_` describes

  // These record the last step, for IsDue.
  uint64_t session_ = 0;
  uint64_t outages_ = 0;
  int64_t paused_ms_ = 0;
  int64_t pause_ms_ = 0;
  int64_t backoff_ms_ = 0;

  // These hold what a listing cannot show. They outlast `newest_`.
  std::optional<Name> failed_;    // a snapshot whose verification has found a problem
  std::optional<Name> unmarked_;  // a verified snapshot whose marker did not fit into the archive
  std::vector<Name> abandoned_;   // the latest snapshots whose upload has failed
  std::vector<Name> intact_;      // the segments of the last listing that showed no damage
  int64_t unrestorable_ = 0;      // consecutive verifications that could not replay to the end
  int64_t pruned_ms_ = 0;         // when this agent last began to prune
  int64_t saved_ms_ = 0;          // when this agent last saved a snapshot
};

// ---- pruning.cc ----
// Removes the objects of a timeline that no restore needs: expired ones, and the leftovers of
// failed uploads. Both functions block, fail as the store does, and can be repeated after an error.

// Removes everything before the newest verified snapshot that is older than the retention. Needs no
// free space in the archive.
absl::Status PruneExpired(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                          const Workspace& workspace);

// Removes temporary files, and the parts of snapshots that have no manifest. They must belong to an
// `abandoned` snapshot, or be so old that no other agent is still uploading them.
absl::Status RemoveLeftovers(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                             const std::vector<Name>& abandoned);

}  // namespace conclave::backup
