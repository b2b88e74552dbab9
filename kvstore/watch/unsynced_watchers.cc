#include "kvstore/watch/unsynced_watchers.h"

#include <algorithm>

#include "base/check.h"
#include "kvstore/watch/scan_groups.h"

namespace conclave::kv {

void UnsyncedWatchers::Add(std::list<Watcher*>& queue, Watcher* watcher, Watcher::State state) {
  CHECK(watcher->state == Watcher::State::kUnplaced);
  watcher->queue_position = queue.insert(queue.end(), watcher);
  watcher->state = state;
}

void UnsyncedWatchers::Remove(Watcher* watcher) {
  const bool ready = watcher->state == Watcher::State::kReady;
  const bool slow = watcher->state == Watcher::State::kSlow;
  CHECK(ready || slow || watcher->state == Watcher::State::kScanning);
  (ready ? ready_ : slow ? slow_ : scanning_).erase(watcher->queue_position);
  watcher->state = Watcher::State::kUnplaced;
}

std::vector<Watcher*> UnsyncedWatchers::Before(int64_t revision) const {
  std::vector<Watcher*> before;
  for (const std::list<Watcher*>* queue : {&ready_, &scanning_, &slow_}) {
    for (Watcher* watcher : *queue) {
      if (NeededRevision(*watcher) < revision) before.push_back(watcher);
    }
  }
  return before;
}

int64_t UnsyncedWatchers::Behind(int64_t revision) const {
  int64_t behind = 0;
  for (const std::list<Watcher*>* queue : {&ready_, &scanning_, &slow_}) {
    for (const Watcher* watcher : *queue) {
      behind += std::max<int64_t>(revision + 1 - NeededRevision(*watcher), 0);
    }
  }
  return behind;
}

}  // namespace conclave::kv
