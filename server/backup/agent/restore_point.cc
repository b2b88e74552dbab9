#include "server/backup/agent/restore_point.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/text.h"

namespace conclave::backup {
namespace {

// A restore by time fails if the last mark is older than this, unless the next mark shows that
// there were no writes in between.
constexpr int64_t kMarkAgeMaxMs = 30'000;
// Above this age the agent has missed a mark, and the restore warns.
constexpr int64_t kMarkAgeUsualMs = 2'000;
// Clients may write this much to an empty cluster before the agent reaches it.
constexpr int64_t kEmptyClusterRevisionMax = 1'000;
// An operator may have chosen to continue with a cluster that has run for longer.
constexpr int64_t kEmptyClusterAgeMaxMs = 86'400'000;

// Returns why the revisions after `revision` are not in the archive.
std::string CauseOfGap(ObjectStore& store, const Timeline& timeline, int64_t revision) {
  for (const Name& name : timeline.segments) {
    if (name.first <= revision + 1) continue;
    Segment segment;
    absl::Status status = ReadMessage(store, timeline.KeyOf(name), segment);
    if (status.ok()) status = CheckPrevious(store, timeline, segment);
    if (!status.ok()) return std::string(MessageOf(status));
    return "the cluster compacted revisions before they were archived";
  }
  return "the archive has no segments for it";
}

std::string CauseOfNoSnapshot(const Timeline& timeline, int64_t revision) {
  std::vector<Name> expected = timeline.verified;
  if (timeline.oldest) expected.push_back(*timeline.oldest);
  for (const Name& marker : expected) {
    const Name snapshot = marker.As(Kind::kSnapshot);
    if (snapshot.last <= revision && !std::ranges::binary_search(timeline.snapshots, snapshot)) {
      return fmt::format("object {} is missing", timeline.KeyOf(snapshot));
    }
  }
  return "no snapshot precedes it";
}

absl::Status AddSnapshot(ObjectStore& store, const Timeline& timeline, RestorePoint& point) {
  const Name* base = nullptr;
  for (const Name& snapshot : timeline.snapshots) {
    if (snapshot.last <= point.revision && snapshot.to_ms <= point.time_limit_ms) base = &snapshot;
  }
  if (base != nullptr && timeline.Reach(base->last) >= point.revision) {
    point.snapshot = *base;
    return absl::OkStatus();
  }
  std::string cause = "the archive ends before it";
  if (point.revision <= timeline.LastRevision()) {
    cause = base == nullptr ? CauseOfNoSnapshot(timeline, point.revision)
                            : CauseOfGap(store, timeline, timeline.Reach(base->last));
  }
  return absl::FailedPreconditionError(
      fmt::format("cannot restore revision {}: {}; the restorable revisions are: {}",
                  point.revision, cause, RangesText(timeline.Restorable())));
}

// The marks around a time.
struct TimeNeighbours {
  const Name* segment = nullptr;  // has the last mark at or before the time
  int64_t next_ms = kAnyTime;     // of the first segment or snapshot after the time
  int64_t next_revision = 0;      // at which that one begins
  const Name* next = nullptr;     // has the first mark after the time, or is that snapshot
};

TimeNeighbours NeighboursOf(const Timeline& timeline, int64_t time_ms) {
  TimeNeighbours found;
  const auto consider_next = [&](const Name& name, int64_t at_ms, int64_t revision) {
    if (at_ms <= time_ms || at_ms >= found.next_ms) return;
    found.next = &name;
    found.next_ms = at_ms;
    found.next_revision = revision;
  };
  for (const Name& snapshot : timeline.snapshots) {
    consider_next(snapshot, snapshot.to_ms, snapshot.last);
  }
  for (const Name& name : timeline.segments) {
    consider_next(name, name.from_ms, name.first - 1);
    if (name.from_ms == 0 || name.from_ms > time_ms) continue;
    if (found.segment == nullptr ||
        std::min(name.to_ms, time_ms) >= std::min(found.segment->to_ms, time_ms)) {
      found.segment = &name;
    }
  }
  return found;
}

// Returns the highest revision that the cluster may have had at `time_ms`. `next` is as in
// TimeNeighbours.
int64_t RevisionLimitAt(ObjectStore& store, const Timeline& timeline, const Name* next,
                        int64_t time_ms) {
  if (next == nullptr) return timeline.LastRevision();
  Segment segment;
  // The restore may not need this segment, so its name is enough if it is unreadable.
  if (next->kind == Kind::kSegment && ReadMessage(store, timeline.KeyOf(*next), segment).ok()) {
    for (const Mark& mark : segment.marks()) {
      if (mark.time_ms() > time_ms) return mark.revision();
    }
  }
  return next->last;
}

// Returns the advice for the revisions after `revision` up to `limit`, or "" if there are none.
std::string UntimedAdvice(int64_t revision, int64_t limit) {
  if (limit <= revision) return "";
  return fmt::format("; choose with --revision among the revisions that have no times: {}",
                     RangesText({{.first = revision + 1, .last = limit}}));
}

absl::StatusOr<RestorePoint> FindByTime(ObjectStore& store, const Timeline& timeline,
                                        int64_t time_ms) {
  RestorePoint point{.snapshot = {}, .time_limit_ms = time_ms};
  const auto consider = [&](int64_t at_ms, int64_t revision) {
    if (at_ms > time_ms) return;
    point.revision = std::max(point.revision, revision);
    point.marked_ms = std::max(point.marked_ms, at_ms);
  };
  const auto refuse = [time_ms](std::string_view cause) {
    return absl::FailedPreconditionError(
        fmt::format("cannot restore to {}: {}", TimeText(time_ms), cause));
  };
  for (const Name& snapshot : timeline.snapshots) consider(snapshot.to_ms, snapshot.last);
  if (point.revision == 0 && !timeline.snapshots.empty()) {
    return refuse(
        fmt::format("the earliest restorable time is {}", TimeText(timeline.snapshots[0].to_ms)));
  }
  TimeNeighbours near = NeighboursOf(timeline, time_ms);
  int64_t recorded = point.revision;
  if (near.segment != nullptr) {
    Segment segment;
    if (absl::Status s = ReadMessage(store, timeline.KeyOf(*near.segment), segment); !s.ok()) {
      return s;
    }
    for (const Mark& mark : segment.marks()) {
      consider(mark.time_ms(), mark.revision());
      if (mark.time_ms() <= time_ms || mark.time_ms() >= near.next_ms) continue;
      near.next_ms = mark.time_ms();
      near.next = near.segment;
    }
    recorded = std::max(recorded, near.segment->last);
  }
  // The next segment with marks must continue where this one ends. Otherwise marks are missing.
  const bool in_segment = near.segment != nullptr && time_ms <= near.segment->to_ms;
  const int64_t reach = timeline.Reach(recorded);
  const bool in_gap = !in_segment && time_ms > point.marked_ms && reach < near.next_revision;
  const bool is_stale = time_ms - point.marked_ms > kMarkAgeUsualMs;
  const int64_t limit =
      is_stale && !in_gap ? RevisionLimitAt(store, timeline, near.next, time_ms) : 0;
  const std::string advice = UntimedAdvice(point.revision, limit);
  const bool in_outage = time_ms - point.marked_ms > kMarkAgeMaxMs;
  const bool may_lack_writes = near.next == nullptr || !advice.empty();
  if (point.revision != 0 && (in_gap || (in_outage && may_lack_writes))) {
    return refuse(fmt::format(
        "{}; the nearest restorable time is {} (revision {}){}{}",
        in_gap ? CauseOfGap(store, timeline, reach) : "the agent recorded nothing at that time",
        TimeText(point.marked_ms), point.revision,
        near.next_ms == kAnyTime ? "" : fmt::format(", or {}", TimeText(near.next_ms)), advice));
  }
  if (is_stale && may_lack_writes) {
    point.warning = fmt::format(
        "the agent recorded no time from {} to {}, so this restore lacks any writes "
        "in between{}",
        TimeText(point.marked_ms), TimeText(time_ms), advice);
  } else if (in_outage) {
    point.warning = fmt::format(
        "the agent recorded nothing from {} to {}; no key changed in between, but users and roles "
        "may have",
        TimeText(point.marked_ms), TimeText(near.next_ms));
  }
  if (absl::Status s = AddSnapshot(store, timeline, point); !s.ok()) return s;
  return point;
}

// Returns the revision at which the agent found the cluster, or at which pruning has stopped.
int64_t FirstRevisionOf(const Timeline& timeline) {
  if (!timeline.segments.empty()) return timeline.segments[0].first - 1;
  return timeline.snapshots.empty() ? 0 : timeline.snapshots[0].last;
}

// Returns the earlier timeline whose data `timeline` may lack, or null. A restore raises the
// revision, and a rollback keeps the cluster's ID and most of its revisions.
const Timeline* LostBefore(const std::vector<Timeline>& timelines, const Timeline& timeline) {
  const Timeline* highest = nullptr;
  for (const Timeline* each = timelines.data(); each != &timeline; ++each) {
    if (highest == nullptr || each->LastRevision() >= highest->LastRevision()) highest = each;
  }
  if (highest == nullptr) return nullptr;
  const int64_t last = highest->LastRevision();
  const int64_t expected = highest->cluster_id == timeline.cluster_id ? last / 2 + 1 : last;
  return FirstRevisionOf(timeline) < expected ? highest : nullptr;
}

}  // namespace

bool IsOfEmptyCluster(const std::vector<Timeline>& timelines, const Timeline& timeline) {
  const Timeline* const lost = LostBefore(timelines, timeline);
  if (lost == nullptr || timeline.oldest) return false;
  const bool is_young = timeline.snapshots.empty() ||
                        timeline.LastTime() - timeline.snapshots[0].to_ms < kEmptyClusterAgeMaxMs;
  return is_young && timeline.LastRevision() < lost->LastRevision() &&
         FirstRevisionOf(timeline) <= std::min(kEmptyClusterRevisionMax, lost->LastRevision() / 2);
}

absl::StatusOr<const Timeline*> ChooseTimeline(const std::vector<Timeline>& timelines,
                                               std::string_view choice) {
  if (timelines.empty()) return absl::FailedPreconditionError("the archive contains no backup");
  const bool is_named = !choice.empty() && choice != "latest";
  std::vector<const Timeline*> matches;
  std::string list;
  for (const Timeline& timeline : timelines) {
    if (is_named ? choice == timeline.name() || choice == std::to_string(timeline.number)
                 : !IsOfEmptyCluster(timelines, timeline)) {
      matches.push_back(&timeline);
    }
    list += fmt::format("\n  {}: until {}, revisions {}", timeline.name(),
                        TimeText(timeline.LastTime()), RangesText(timeline.Restorable()));
    if (const Timeline* const lost = LostBefore(timelines, timeline)) {
      list += fmt::format(" (may lack the data of {})", lost->name());
    }
  }
  if (choice == "latest" && LostBefore(timelines, *matches.back()) == nullptr)
    return matches.back();
  if (matches.size() == 1) return matches[0];
  return absl::FailedPreconditionError(fmt::format(
      "the archive has {}; append the name of one to the URL, or pass it to --timeline:{}",
      matches.empty() ? "no such timeline" : "several timelines", list));
}

absl::StatusOr<RestorePoint> FindRestorePoint(ObjectStore& store, const Timeline& timeline,
                                              const RestoreTarget& target) {
  if (target.time_ms) return FindByTime(store, timeline, *target.time_ms);
  RestorePoint point{.snapshot = {}, .revision = target.revision.value_or(timeline.LastRevision())};
  if (!target.revision) point.marked_ms = timeline.LastTime();
  if (absl::Status s = AddSnapshot(store, timeline, point); !s.ok()) return s;
  return point;
}

std::vector<TimeRange> RestorableTimes(const Timeline& timeline) {
  std::vector<TimeRange> times;
  for (const RevisionRange& range : timeline.Restorable()) {
    const auto is_inside = [&range](const Name& name) {
      return range.first <= name.last && name.last <= range.last;
    };
    std::vector<TimeRange> spans;
    for (const Name& name : timeline.snapshots) {
      if (is_inside(name)) spans.push_back({.from_ms = name.to_ms, .to_ms = name.to_ms});
    }
    // Every range begins with a snapshot.
    const int64_t earliest_ms = std::ranges::min(spans, {}, &TimeRange::from_ms).from_ms;
    for (const Name& name : timeline.segments) {
      if (!is_inside(name) || name.from_ms == 0 || name.to_ms < earliest_ms) continue;
      spans.push_back({.from_ms = std::max(name.from_ms, earliest_ms), .to_ms = name.to_ms});
    }
    std::ranges::sort(spans, {}, &TimeRange::from_ms);
    times.push_back(spans[0]);
    for (const TimeRange& span : spans) {
      if (span.from_ms - times.back().to_ms > kMarkAgeMaxMs) times.push_back(span);
      times.back().to_ms = std::max(times.back().to_ms, span.to_ms);
    }
  }
  return times;
}

}  // namespace conclave::backup
