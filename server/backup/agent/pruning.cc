#include "server/backup/agent/snapshotter.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>

namespace conclave::backup {
namespace {

constexpr int64_t kLeftoverAgeMs = 6 * 3'600'000;
// A few protected objects must not keep all others in the archive.
constexpr int kRejectedRemovalsMax = 100;

// Returns the objects that precede `oldest`. A snapshot comes before its parts and its segments, so
// that a listing never offers a restore whose objects are gone.
std::vector<Name> ExpiredObjects(const Timeline& timeline, const Name& oldest) {
  std::vector<Name> expired;
  for (const std::vector<Name>* names :
       {&timeline.verified, &timeline.snapshots, &timeline.others, &timeline.segments}) {
    for (const Name& name : *names) {
      if (name.Precedes(oldest)) expired.push_back(name);
    }
  }
  return expired;
}

bool BelongsToAny(const Name& object, const std::vector<Name>& snapshots) {
  return std::ranges::any_of(snapshots, [&object](const Name& snapshot) {
    return object.last == snapshot.last && object.from_ms == snapshot.from_ms &&
           object.to_ms == snapshot.to_ms &&
           object.id - snapshot.id <= UINT32_MAX;  // the IDs of parts count up from the snapshot's
  });
}

}  // namespace

absl::Status PruneExpired(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                          const Workspace& workspace) {
  const int64_t window_ms = agent.now_ms() - agent.options.keep_ms;
  std::optional<Name> oldest = timeline.oldest;
  for (const Name& snapshot : timeline.snapshots) {
    if (snapshot.to_ms <= window_ms && timeline.IsVerified(snapshot)) oldest = snapshot;
  }
  if (!oldest) return absl::OkStatus();
  // The marker comes first, so that an interrupted prune does not look like lost objects. In a full
  // archive it follows as soon as it fits.
  const auto mark = [&] {
    return WriteObject(store, timeline.KeyOf(oldest->As(Kind::kOldest)), "");
  };
  absl::Status marked = oldest == timeline.oldest ? absl::OkStatus() : mark();
  absl::Status result;
  uint64_t removed = 0;
  int rejected = 0;
  for (const Name& name : ExpiredObjects(timeline, *oldest)) {
    if (!marked.ok() && !absl::IsResourceExhausted(marked)) break;
    if (!marked.ok() && name.kind == Kind::kOldest) continue;
    if (absl::Status s = store.Remove(timeline.KeyOf(name)); !s.ok()) {
      result.Update(s);
      if (!marked.ok() || !absl::IsFailedPrecondition(s)) break;
      if (++rejected == kRejectedRemovalsMax) break;
      continue;
    }
    ++removed;
    if (marked.ok()) {
      if (absl::Status s = workspace.progress("pruning objects", removed, 0); !s.ok()) return s;
    } else if (std::has_single_bit(removed)) {
      marked = mark();
    }
  }
  if (removed > 0) {
    if (!marked.ok()) marked = mark();
    agent.log(fmt::format("pruned {} objects before revision {}", removed, oldest->last));
  }
  result.Update(marked);
  return result;
}

absl::Status RemoveLeftovers(const Agent& agent, ObjectStore& store, const Timeline& timeline,
                             const std::vector<Name>& abandoned) {
  uint64_t removed = 0;
  for (const Name& name : timeline.others) {
    // The parts of a segment have no end time. A verified snapshot may get its manifest back.
    const bool is_orphan = name.kind == Kind::kPart && name.to_ms != 0 &&
                           !BelongsToAny(name, timeline.snapshots) &&
                           !BelongsToAny(name, timeline.verified);
    if (timeline.IsPruned(name) || (!is_orphan && !name.unfinished)) continue;
    const bool is_old = std::max(name.from_ms, name.to_ms) < agent.now_ms() - kLeftoverAgeMs;
    if (!is_old && !BelongsToAny(name, abandoned)) continue;
    if (absl::Status s = store.Remove(timeline.KeyOf(name)); !s.ok()) return s;
    ++removed;
  }
  if (removed > 0) agent.log(fmt::format("removed {} objects of unfinished uploads", removed));
  return absl::OkStatus();
}

}  // namespace conclave::backup
