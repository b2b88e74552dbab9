// One watcher of one stream: what it asked for and how far it has been served. Owned by its stream,
// moved between the sets of synced, ready and slow watchers by the hub. Apply lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>

#include "kvstore/mvcc/event.h"
#include "kvstore/watch/key_range.h"

namespace conclave::kv {

class HubStream;
struct ScanGroup;

// A watcher's events in a large revision (large_revision.h).
struct MeasuredEvents {
  Revision first;
  int64_t last_sub = 0;
  size_t bytes = 0;  // encoded
  bool with_previous = false;
};

struct Watcher {
  enum class State {
    kUnplaced,  // known to its stream only
    kSynced,    // served everything applied; new events are handed to it as they are published
    kReady,     // behind; waits for its turn to catch up from history
    kScanning,  // behind; catches up in a ScanGroup
    kSlow,      // behind, and its stream cannot take more; waits for Resume
  };

  bool Wants(bool is_delete) const { return is_delete ? !no_delete : !no_put; }

  HubStream* stream = nullptr;
  int64_t id = 0;
  KeyRange range;
  int64_t start_revision = 0;  // as asked for; 0: from the creation on
  bool progress_notify = false;
  bool prev_kv = false;
  bool fragment = false;
  bool progress_after_events = false;
  bool no_put = false;
  bool no_delete = false;

  State state = State::kUnplaced;
  // No event before this revision may be sent to it any more. While kSynced it is a lower bound
  // only (publishing does not touch the watchers it has nothing for); otherwise exactly where
  // catch-up goes on, unless it is in a group (NeededRevision).
  int64_t next_revision = 0;
  // Events went out since the last periodic progress tick, which makes the next one needless.
  bool sent_since_tick = false;
  // The hub's limits made it fall behind, so a compaction does not cancel it at once.
  bool deferred = false;
  bool skips_search = false;  // until it is synced again
  bool has_scanned = false;
  std::optional<MeasuredEvents> measured;  // incomplete while kScanning

  // Where it stands in the set that `state` names.
  std::list<Watcher*>::iterator queue_position;
  size_t group_position = 0;
  ScanGroup* group = nullptr;
  std::list<Watcher*>::iterator scan_position;
  // Its entry among the deliveries of the EventBatch; kNoDelivery if none.
  static constexpr size_t kNoDelivery = SIZE_MAX;
  size_t delivery = kNoDelivery;
};

}  // namespace conclave::kv
