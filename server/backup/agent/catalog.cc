#include "server/backup/agent/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>
#include <utility>

#include "absl/time/time.h"
#include "kvstore/backup/restore_store.h"
#include "server/backup/agent/object_store.h"

namespace conclave::backup {
namespace {

// In the order of Kind.
constexpr std::array<std::string_view, 5> kKindFolders = {"segments", "snapshots", "parts",
                                                          "verified", "oldest"};

// Removes a number and its separator from `text`. The callers detect malformed text by comparing it
// with their own formatting.
template <typename T>
T TakeNumber(std::string_view& text, int base = 10) {
  T number = 0;
  const char* const end = std::from_chars(text.data(), text.data() + text.size(), number, base).ptr;
  text.remove_prefix(std::min(text.size(), static_cast<size_t>(end - text.data()) + 1));
  return number;
}

void SortObjects(Timeline& timeline) {
  std::vector<Name> all = std::exchange(timeline.others, {});
  std::ranges::sort(all);
  for (const Name& name : all) {
    if (name.kind == Kind::kOldest && !name.unfinished) timeline.oldest = name.As(Kind::kSnapshot);
  }
  for (const Name& name : all) {
    std::vector<Name>* list = &timeline.others;
    if (!name.unfinished && !timeline.IsPruned(name)) {
      if (name.kind == Kind::kSegment) list = &timeline.segments;
      if (name.kind == Kind::kSnapshot) list = &timeline.snapshots;
      if (name.kind == Kind::kVerified) list = &timeline.verified;
    }
    list->push_back(name);
  }
}

}  // namespace

std::optional<Name> Name::Parse(std::string_view text) {
  const auto* const folder = std::ranges::find(kKindFolders, text.substr(0, text.find('/')));
  if (folder == kKindFolders.end() || text == *folder) return std::nullopt;
  std::string_view rest = text.substr(folder->size() + 1);
  Name name;
  name.kind = static_cast<Kind>(folder - kKindFolders.begin());
  for (int64_t* const number : {&name.first, &name.last, &name.from_ms, &name.to_ms}) {
    *number = TakeNumber<int64_t>(rest);
    if (*number < 0 || *number > kv::kRestoredRevisionMax) return std::nullopt;
  }
  name.id = TakeNumber<uint64_t>(rest, 16);
  name.unfinished = text.ends_with(kUnfinishedSuffix);
  name.writer = TakeNumber<uint32_t>(rest);
  if (name.Text() != text || name.last < name.first - 1) return std::nullopt;
  return name;
}

std::string Name::Text() const {
  return fmt::format("{}/{:012}-{:012}-{}-{}-{:016x}{}", kKindFolders.at(static_cast<size_t>(kind)),
                     first, last, from_ms, to_ms, id, unfinished ? UnfinishedSuffix(writer) : "");
}

Name Name::As(Kind other) const {
  Name name = *this;
  name.kind = other;
  return name;
}

bool Name::Precedes(const Name& snapshot) const {
  // A segment without later revisions can still hold later marks and users.
  return last <= snapshot.last && (kind == Kind::kSegment ? to_ms : from_ms) < snapshot.from_ms;
}

std::optional<Timeline> Timeline::Parse(std::string_view text) {
  std::string_view rest = text.substr(std::min(text.size(), kTimelinePrefix.size()));
  Timeline timeline;
  timeline.number = TakeNumber<uint64_t>(rest);
  timeline.cluster_id = TakeNumber<uint64_t>(rest, 16);
  if (timeline.name() != text) return std::nullopt;
  return timeline;
}

std::string Timeline::name() const {
  return fmt::format("{}{}-{:x}", kTimelinePrefix, number, cluster_id);
}

std::string Timeline::KeyOf(const Name& object) const {
  return fmt::format("{}/{}", name(), object.Text());
}

bool Timeline::IsVerified(const Name& snapshot) const {
  return std::ranges::binary_search(verified, snapshot.As(Kind::kVerified));
}

int64_t Timeline::LastRevision() const {
  int64_t revision = snapshots.empty() ? 0 : snapshots.back().last;
  for (const Name& segment : segments) revision = std::max(revision, segment.last);
  return revision;
}

int64_t Timeline::LastTime() const {
  int64_t time_ms = 0;
  for (const Name& snapshot : snapshots) time_ms = std::max(time_ms, snapshot.to_ms);
  for (const Name& segment : segments) {
    if (segment.from_ms != 0) time_ms = std::max(time_ms, segment.to_ms);
  }
  return time_ms;
}

int64_t Timeline::Reach(int64_t revision) const {
  for (const Name& segment : segments) {
    if (segment.first > revision + 1) break;
    revision = std::max(revision, segment.last);
  }
  return revision;
}

std::vector<RevisionRange> Timeline::Restorable() const {
  std::vector<RevisionRange> ranges;
  for (const Name& snapshot : snapshots) {
    if (ranges.empty() || snapshot.last > ranges.back().last + 1) {
      ranges.push_back({.first = snapshot.last, .last = 0});
    }
    if (snapshot.last > ranges.back().last) ranges.back().last = Reach(snapshot.last);
  }
  return ranges;
}

bool Timeline::CanRestore(int64_t revision) const {
  return std::ranges::any_of(Restorable(), [revision](const RevisionRange& range) {
    return range.first <= revision && revision <= range.last;
  });
}

void CatalogBuilder::Add(std::string_view key, uint64_t bytes) {
  const size_t slash = key.find('/');
  if (slash == std::string_view::npos) return;
  const std::optional<Timeline> named = Timeline::Parse(key.substr(0, slash));
  const std::optional<Name> name = Name::Parse(key.substr(slash + 1));
  if (!named || !name) return;
  auto timeline = std::ranges::find_if(timelines_, [&named](const Timeline& known) {
    return known.number == named->number && known.cluster_id == named->cluster_id;
  });
  if (timeline == timelines_.end()) timeline = timelines_.insert(timeline, *named);
  timeline->others.push_back(*name);
  timeline->others.back().listed_bytes =
      static_cast<uint32_t>(std::min<uint64_t>(bytes, UINT32_MAX));
  timeline->bytes += bytes;
}

std::vector<Timeline> CatalogBuilder::Finish() && {
  for (Timeline& timeline : timelines_) SortObjects(timeline);
  std::ranges::sort(timelines_, [](const Timeline& a, const Timeline& b) {
    return std::tie(a.number, a.cluster_id) < std::tie(b.number, b.cluster_id);
  });
  return std::move(timelines_);
}

std::string TimeText(int64_t time_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time_ms),
                          absl::UTCTimeZone());
}

std::string RangesText(const std::vector<RevisionRange>& ranges) {
  std::string text;
  for (const RevisionRange& range : ranges) {
    text += fmt::format("{}{}", text.empty() ? "" : ", ", range.first);
    if (range.last > range.first) text += fmt::format(" to {}", range.last);
  }
  return text.empty() ? "none" : text;
}

}  // namespace conclave::backup
