#include "kvstore/watch/scan_groups.h"

#include <iterator>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/watch/work.h"

namespace conclave::kv {
namespace {

// Leaves the watchers of both groups in `group`, at the position of either. Returns the work done.
size_t MergeGroups(std::unique_ptr<ScanGroup>& group, std::unique_ptr<ScanGroup> other) {
  SIM_REACHED("watch.history_read_shared");
  if (group->watchers.size() < other->watchers.size()) group.swap(other);
  const size_t work = other->watchers.size() * kWatcherWork;
  for (Watcher* watcher : other->watchers) {
    watcher->group = group.get();
    group->index.Add(watcher);
  }
  group->watchers.splice(group->watchers.end(), other->watchers);
  group->measuring |= other->measuring;
  return work;
}

}  // namespace

void ScanGroups::Add(Watcher* watcher) {
  const Revision position{watcher->next_revision, 0};
  std::unique_ptr<ScanGroup>& group = groups_[position];
  if (group == nullptr) group = std::make_unique<ScanGroup>(seed_++);
  group->position = position;
  group->index.Add(watcher);
  watcher->group = group.get();
  watcher->scan_position = group->watchers.insert(group->watchers.end(), watcher);
}

void ScanGroups::Remove(Watcher* watcher) {
  watcher->next_revision = NeededRevision(*watcher);
  ScanGroup* const group = std::exchange(watcher->group, nullptr);
  group->index.Remove(watcher);
  group->watchers.erase(watcher->scan_position);
  if (group->watchers.empty()) Extract(group);
}

ScanGroup* ScanGroups::FirstFrom(int64_t revision) const {
  const auto found = groups_.lower_bound({revision, 0});
  return found == groups_.end() ? nullptr : found->second.get();
}

// The rearmost group gets most turns, because it absorbs the others and no event is read twice.
// The remaining turns rotate, so that new watchers with old start revisions starve no group.
ScanGroup* ScanGroups::TakeTurn() {
  constexpr uint64_t kTurnsPerRotation = 4;
  if (++turns_ % kTurnsPerRotation != 0) return groups_.begin()->second.get();
  const auto last = groups_.lower_bound(last_in_rotation_);
  const auto next = std::prev(last == groups_.begin() ? groups_.end() : last);
  last_in_rotation_ = next->first;
  return next->second.get();
}

void ScanGroups::Collect(ScanGroup* group, const EventSource& source, EventBatch& batch) {
  std::unique_ptr<ScanGroup> moving = Extract(group);
  const Revision from = moving->position;
  auto ahead = groups_.upper_bound(from);
  int64_t revision = 0;
  bool too_large = false;
  std::vector<Watcher*> found;
  const bool at_end = source.Scan(from, [&](const EventView& event, HistoryView::Load load) {
    if (event.record.mod.main != revision) {
      revision = event.record.mod.main;
      if (batch.IsFull()) return false;
      while (ahead != groups_.end() && ahead->first <= Revision{revision, 0}) {
        const ScanGroup* const reached = (ahead++)->second.get();
        if (reached->position.sub == 0) batch.AddWork(MergeGroups(moving, Extract(reached)));
      }
      batch.BeginRevision();
    } else if (SEEDED_BUG(kRevisionCutOnCatchUp) && batch.IsFull()) {
      return true;
    } else if (batch.IsRevisionTooLarge()) {
      too_large = true;
      return false;
    }
    found.clear();
    moving->index.Find(event.key, found);
    batch.AddWork(ScanWork(event));
    if (!found.empty()) batch.Add(event, load, found, /*catching_up=*/true);
    return true;
  });
  if (!at_end) SIM_REACHED("watch.caught_up_in_slices");
  if (too_large) batch.DropRevision(revision);
  moving->position = {at_end ? source.history().revision() + 1 : revision, 0};
  moving->measuring = too_large;
  Insert(std::move(moving));
}

std::vector<Watcher*> ScanGroups::Measure(ScanGroup* group, const LargeRevisionReader& reader) {
  std::unique_ptr<ScanGroup> moving = Extract(group);
  moving->position = reader.Measure(moving->position, moving->index);
  moving->measuring = moving->position.sub != 0;
  std::vector<Watcher*> measured;
  if (!moving->measuring) {
    for (Watcher* watcher : moving->watchers) {
      if (watcher->measured) measured.push_back(watcher);
    }
  }
  Insert(std::move(moving));
  return measured;
}

std::unique_ptr<ScanGroup> ScanGroups::Extract(const ScanGroup* group) {
  return std::move(groups_.extract(group->position).mapped());
}

void ScanGroups::Insert(std::unique_ptr<ScanGroup> group) {
  std::unique_ptr<ScanGroup>& slot = groups_[group->position];
  if (slot != nullptr) MergeGroups(group, std::move(slot));
  slot = std::move(group);
}

}  // namespace conclave::kv
