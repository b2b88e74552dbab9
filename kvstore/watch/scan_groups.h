// Watchers that catch up by scanning the history. Those at the same position form a group, which
// reads each event once. A group absorbs every group that it reaches.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "kvstore/mvcc/event.h"
#include "kvstore/watch/event_batch.h"
#include "kvstore/watch/event_source.h"
#include "kvstore/watch/large_revision.h"
#include "kvstore/watch/watcher.h"
#include "kvstore/watch/watcher_index.h"

namespace conclave::kv {

struct ScanGroup {
  explicit ScanGroup(uint64_t seed) : index(seed) {}

  Revision position;       // of the next event
  bool measuring = false;  // the revision at `position` is too large for a batch
  WatcherIndex index;
  std::list<Watcher*> watchers;
};

// Returns the first revision that an unsynced watcher still needs.
inline int64_t NeededRevision(const Watcher& watcher) {
  return watcher.group != nullptr ? watcher.group->position.main : watcher.next_revision;
}

class ScanGroups {
 public:
  explicit ScanGroups(uint64_t seed) : seed_(seed) {}

  // Adds the watcher at its next_revision.
  void Add(Watcher* watcher);
  // Removes the watcher and updates its next_revision. Deletes its group if that becomes empty.
  void Remove(Watcher* watcher);
  bool empty() const { return groups_.empty(); }

  // Returns the first group at or after `revision`, or null.
  ScanGroup* FirstFrom(int64_t revision) const;
  // Returns the group to advance next. There must be one.
  ScanGroup* TakeTurn();

  // Advances `group` over whole revisions until `batch` is full, or up to a large revision.
  void Collect(ScanGroup* group, const EventSource& source, EventBatch& batch);
  // Advances a measuring group by one step. At the end of the revision, returns the watchers that
  // have events in it. The caller must remove them.
  std::vector<Watcher*> Measure(ScanGroup* group, const LargeRevisionReader& reader);

 private:
  std::unique_ptr<ScanGroup> Extract(const ScanGroup* group);
  void Insert(std::unique_ptr<ScanGroup> group);

  uint64_t seed_;
  std::map<Revision, std::unique_ptr<ScanGroup>> groups_;  // by position
  uint64_t turns_ = 0;
  Revision last_in_rotation_;
};

}  // namespace conclave::kv
