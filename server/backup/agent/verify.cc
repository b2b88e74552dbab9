#include "server/backup/agent/verify.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "server/backup/agent/archive.h"
#include "server/backup/agent/replay.h"
#include "server/backup/agent/segment_reader.h"

namespace conclave::backup {
namespace {

class Verifier {
 public:
  Verifier(ObjectStore& store, const Timeline& timeline, const Workspace& workspace,
           std::optional<size_t> first)
      : store_(store), timeline_(timeline), workspace_(workspace), first_(first) {}

  absl::StatusOr<Verification> Run() {
    CheckMarkers();
    if (error_.ok()) CheckSegments();
    CheckReplays();
    if (timeline_.snapshots.empty()) {
      Note(absl::DataLossError(fmt::format("{} has no snapshot", timeline_.name())));
    }
    if (!error_.ok()) return error_;
    return std::move(result_);
  }

 private:
  // Records a problem of the archive, or an error that ends the check. Returns true for neither.
  bool Note(const absl::Status& status) {
    constexpr size_t kProblemsMax = 100;
    const std::string text(MessageOf(status));
    if (!absl::IsDataLoss(status)) {
      error_.Update(status);
    } else if (result_.problems.size() < kProblemsMax &&
               std::ranges::count(result_.problems, text) == 0) {
      result_.problems.push_back(text);
    }
    return status.ok();
  }

  bool IsSkipped(const Name& name) const {
    return first_ && name.Precedes(timeline_.snapshots[*first_]);
  }

  void CheckMarkers() {
    std::vector<Name> markers = timeline_.verified;
    if (timeline_.oldest) markers.push_back(*timeline_.oldest);
    for (const Name& marker : markers) {
      if (IsSkipped(marker) || !error_.ok()) continue;
      Note(ReadObject(store_, timeline_.KeyOf(marker.As(Kind::kSnapshot))).status());
    }
  }

  void CheckSegments() {
    const int64_t pruned = timeline_.oldest ? timeline_.oldest->last : 0;
    const int64_t after = first_ ? timeline_.snapshots[*first_].last : pruned;
    std::vector<Name> names = timeline_.segments;
    std::erase_if(names, [this](const Name& name) { return IsSkipped(name); });
    SegmentReader reader(store_, timeline_, names);
    for (size_t i = 0; i < names.size() && error_.ok(); ++i) {
      Segment segment;
      if (Note(reader.Next(segment))) {
        const std::optional<Name> previous = Name::Parse(segment.previous());
        if (previous && !IsSkipped(*previous)) Note(CheckPrevious(store_, timeline_, segment));
        Note(ReadEvents(store_, timeline_, segment, after,
                        [](const mvccpb::Event&) { return absl::OkStatus(); }));
      }
      Note(workspace_.progress("checking segments", i + 1, names.size()));
    }
  }

  void CheckReplays() {
    const std::vector<Name>& snapshots = timeline_.snapshots;
    std::unique_ptr<Replay> replayed;  // at the revision of the next snapshot, or null
    for (size_t i = first_.value_or(0); i < snapshots.size() && error_.ok(); ++i) {
      auto loaded = Replay::Open(store_, timeline_, workspace_, snapshots[i]);
      if (Note(loaded.status()) && replayed != nullptr && Note(replayed->Compare(**loaded))) {
        ++result_.comparisons;
      }
      replayed = nullptr;
      result_.restores_newest = false;
      if (!loaded.ok()) continue;
      const int64_t reach = timeline_.Reach(snapshots[i].last);
      const bool reaches_next = i + 1 < snapshots.size() && snapshots[i + 1].last <= reach;
      result_.restores_newest =
          Note((*loaded)->Advance(reaches_next ? snapshots[i + 1].last : reach));
      if (result_.restores_newest && reaches_next) replayed = *std::move(loaded);
    }
  }

  ObjectStore& store_;
  const Timeline& timeline_;
  const Workspace& workspace_;
  const std::optional<size_t> first_;
  Verification result_;
  absl::Status error_;
};

// An agent records how far it prunes before it deletes, unless the archive is full.
bool WasPruned(const Timeline& before, const Timeline& now) {
  return now.oldest != before.oldest || (!before.snapshots.empty() && !now.snapshots.empty() &&
                                         now.snapshots.front() != before.snapshots.front());
}

}  // namespace

absl::StatusOr<Verification> VerifyTimeline(ObjectStore& store, const Timeline& timeline,
                                            const Workspace& workspace,
                                            std::optional<size_t> first_snapshot) {
  return Verifier(store, timeline, workspace, first_snapshot).Run();
}

absl::StatusOr<Verification> VerifyLiveTimeline(ObjectStore& store, Timeline& timeline,
                                                const Workspace& workspace) {
  constexpr int kAttemptsMax = 10;
  std::vector<std::string> earlier;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    absl::StatusOr<Verification> result = VerifyTimeline(store, timeline, workspace);
    if (!result.ok() || result->problems.empty()) return result;
    // A pruned object is in one listing only, so a problem that returns is real.
    std::vector<std::string> repeated = result->problems;
    std::erase_if(repeated, [&](const auto& one) { return std::ranges::count(earlier, one) == 0; });
    earlier = result->problems;
    absl::StatusOr<std::vector<Timeline>> listed = ListTimelines(store);
    if (!listed.ok()) return listed.status();
    const auto now = std::ranges::find(*listed, timeline.name(), &Timeline::name);
    if (now == listed->end() || !WasPruned(timeline, *now)) return result;
    if (!repeated.empty()) {
      result->problems = std::move(repeated);
      return result;
    }
    timeline = std::move(*now);
  }
  return absl::AbortedError(fmt::format(
      "cannot verify {}: the agent prunes it faster than it can be read; raise --snapshot-every",
      timeline.name()));
}

}  // namespace conclave::backup
