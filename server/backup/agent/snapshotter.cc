#include "server/backup/agent/snapshotter.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "server/backup/agent/segment_reader.h"
#include "server/backup/agent/verify.h"
#include "server/backup/restore/snapshot_image.h"

namespace conclave::backup {
namespace {

constexpr int64_t kBackoffMinMs = 1'000;
constexpr int64_t kBackoffMaxMs = 300'000;
constexpr int64_t kListEveryMs = 600'000;
// After a failed verification, the next snapshot comes this soon.
constexpr int64_t kReplaceFailedMs = 3'600'000;
// A snapshot that cannot be restored is replaced at once. Each repetition waits this much longer.
constexpr int64_t kReplaceAgainMs = 300'000;
// A second agent's clock may be this far ahead.
constexpr int64_t kClockSlackMs = 600'000;
// The parts of earlier failed uploads are removed by their age.
constexpr size_t kAbandonedMax = 100;

// Returns the last name that is not dated in the future, or an empty one. A snapshot from a clock
// that was ahead must not postpone the next one.
Name NewestUntil(const std::vector<Name>& names, int64_t now_ms) {
  const auto found = std::find_if(names.rbegin(), names.rend(), [now_ms](const Name& name) {
    return name.to_ms <= now_ms + kClockSlackMs;
  });
  return found == names.rend() ? Name() : *found;
}

}  // namespace

bool Snapshotter::IsDue(const AgentStatus& status) const {
  if (status.session == 0) return false;
  // A store may return without its objects. The backoff still applies, because a snapshot that does
  // not fit causes an outage itself.
  const bool has_returned = status.outages != outages_ && backoff_ms_ == 0;
  return status.session != session_ || has_returned || agent_.HasPassed(paused_ms_, pause_ms_) ||
         (state_ == State::kAhead && status.archived_revision >= newest_.last);
}

absl::Status Snapshotter::Step() {
  const AgentStatus status = agent_.status();
  if (!IsDue(status)) return absl::OkStatus();
  session_ = status.session;
  outages_ = status.outages;
  pause_ms_ = 0;
  state_ = State::kUnlisted;
  absl::Status result = Maintain(status);
  backoff_ms_ = result.ok() ? 0 : std::clamp(2 * backoff_ms_, kBackoffMinMs, kBackoffMaxMs);
  if (!result.ok()) {
    pause_ms_ = backoff_ms_;
    agent_.Update([](AgentStatus& s) { ++s.snapshot_failures; });
  }
  paused_ms_ = agent_.now_ms();
  return result;
}

absl::StatusOr<Timeline> Snapshotter::List(const std::string& name) {
  absl::StatusOr<std::vector<Timeline>> timelines = ListTimelines(store_);
  if (!timelines.ok()) return timelines.status();
  Timeline timeline = *Timeline::Parse(name);
  uint64_t bytes = 0;
  for (Timeline& listed : *timelines) {
    bytes += listed.bytes;
    if (listed.name() == name) timeline = std::move(listed);
  }
  agent_.Update([bytes](AgentStatus& s) { s.archive_bytes = bytes; });
  return timeline;
}

Snapshotter::State Snapshotter::Classify(const Timeline& timeline,
                                         int64_t archived_revision) const {
  if (failed_ == newest_) return unrestorable_ > 0 ? State::kUnrestorable : State::kFlawed;
  if (timeline.IsVerified(newest_)) return State::kVerified;
  if (newest_ == Name()) return State::kMissing;
  return archived_revision < newest_.last ? State::kAhead : State::kUnverified;
}

absl::Status Snapshotter::Maintain(const AgentStatus& status) {
  const absl::StatusOr<Timeline> listed = List(status.timeline);
  if (!listed.ok()) return listed.status();
  const Timeline& timeline = *listed;
  newest_ = NewestUntil(timeline.snapshots, agent_.now_ms());
  const int64_t verified_ms = NewestUntil(timeline.verified, agent_.now_ms()).to_ms;
  state_ = Classify(timeline, status.archived_revision);
  if (state_ == State::kVerified) unrestorable_ = 0;
  absl::Status result = DetectDamage(timeline);
  const bool is_covered = ReportCoverage(timeline, status, verified_ms);
  if (state_ == State::kAhead) {
    result = Prune(timeline);  // the Recorder may be waiting for space
    pause_ms_ = TimeUntilListingMs(timeline);
    return result;
  }
  if (state_ == State::kUnverified) {
    result = Verify(timeline);
    if (result.ok()) return result;  // the next step is due at once, and classifies the outcome
  }
  const int64_t left_ms = TimeUntilSnapshotMs();
  // An error in verifying or pruning must not prevent snapshots.
  result.Update(Prune(timeline));
  if (is_covered && left_ms > 0) {
    pause_ms_ = std::min(left_ms, TimeUntilListingMs(timeline));
    return result;
  }
  const absl::Status saved = Save(timeline, status.archived_revision);
  if (absl::IsResourceExhausted(saved)) {
    // The Recorder needs the space of the uploaded parts now. The next step retries after an error.
    const absl::StatusOr<Timeline> after = List(status.timeline);
    if (after.ok()) RemoveLeftovers(agent_, store_, *after, abandoned_).IgnoreError();
  }
  result.Update(saved);
  return result;
}

bool Snapshotter::ReportCoverage(const Timeline& timeline, const AgentStatus& status,
                                 int64_t verified_ms) {
  const bool is_covered =
      newest_.last >= status.archived_revision || timeline.CanRestore(status.archived_revision);
  const bool has_lost_objects = !is_covered && status.covered_session == status.session;
  if (has_lost_objects) {
    agent_.log(fmt::format(
        "verification failed: objects of {} are missing, so no snapshot leads to revision {}",
        status.timeline, status.archived_revision));
  }
  agent_.Update([&](AgentStatus& s) {
    if (has_lost_objects) ++s.verification_failures;
    s.covered_session = is_covered && unrestorable_ == 0 ? status.session : 0;
    s.snapshot_ms = newest_.to_ms;
    s.verified_ms = verified_ms;
  });
  return is_covered;
}

// Finds damage that has occurred since the verification of `newest_`, and makes a snapshot due.
absl::Status Snapshotter::DetectDamage(const Timeline& timeline) {
  if (state_ != State::kVerified && state_ != State::kFlawed) return absl::OkStatus();
  absl::Status status = ReadChangedSegments(timeline);
  if (status.ok()) status = CheckListedObjects(store_, timeline, newest_);
  if (!absl::IsDataLoss(status)) return status;
  agent_.log(fmt::format("verification failed: {}; saving a new snapshot", MessageOf(status)));
  agent_.Update([](AgentStatus& s) { ++s.verification_failures; });
  failed_ = newest_;
  unrestorable_ = 1;
  state_ = State::kUnrestorable;
  return absl::OkStatus();
}

// Reads each segment after `newest_` once, and again if its size changes.
absl::Status Snapshotter::ReadChangedSegments(const Timeline& timeline) {
  std::vector<Name> names = timeline.segments;
  std::erase_if(names, [&](const Name& name) {
    const auto known = std::ranges::lower_bound(intact_, name);
    return name.Precedes(newest_) ||
           (known != intact_.end() && *known == name && known->listed_bytes == name.listed_bytes);
  });
  SegmentReader reader(store_, timeline, names);
  const auto ignore = [](const mvccpb::Event&) { return absl::OkStatus(); };
  for (size_t i = 0; i < names.size(); ++i) {
    Segment segment;
    absl::Status status = reader.Next(segment);
    if (status.ok()) status = ReadEvents(store_, timeline, segment, newest_.last, ignore);
    if (status.ok()) status = workspace_.progress("checking segments", i + 1, names.size());
    if (!status.ok()) return status;
  }
  intact_ = timeline.segments;
  return absl::OkStatus();
}

// Objects are pruned as soon as they expire, so a full archive has nothing left to prune.
int64_t Snapshotter::TimeUntilListingMs(const Timeline& timeline) const {
  int64_t left_ms = kListEveryMs;
  for (const Name& snapshot : timeline.verified) {
    const int64_t expiry_ms = snapshot.to_ms + agent_.options.keep_ms;
    if (expiry_ms > pruned_ms_) left_ms = std::min(left_ms, expiry_ms - agent_.now_ms());
  }
  return left_ms;
}

int64_t Snapshotter::TimeUntilSnapshotMs() const {
  int64_t every_ms = agent_.options.snapshot_every_ms;
  if (state_ == State::kFlawed) every_ms = std::min(every_ms, kReplaceFailedMs);
  if (state_ == State::kUnrestorable) {
    every_ms = std::min({every_ms, kReplaceFailedMs, (unrestorable_ - 1) * kReplaceAgainMs});
  }
  // A listing omits the last snapshot if a marker from a clock that was ahead counts it as pruned.
  const int64_t now_ms = agent_.now_ms();
  return std::max(newest_.to_ms, saved_ms_ <= now_ms ? saved_ms_ : 0) + every_ms - now_ms;
}

absl::Status Snapshotter::Save(const Timeline& timeline, int64_t archived_revision) {
  Name name{.kind = Kind::kSnapshot, .from_ms = agent_.now_ms(), .id = agent_.random()};
  const absl::StatusOr<Checkpoint> before = source_.Check({});
  if (!before.ok()) return before.status();
  // The member is not kept waiting for the uploads, and the revision is known before the first.
  const auto folder = ScratchFolder::Create(workspace_.temporary_directory);
  if (!folder.ok()) return folder.status();
  const std::string path = (*folder)->PathOf("snapshot");
  const auto file = (*folder)->fs().Open(path, OpenMode::kMustNotExist);
  if (!file.ok()) return file.status();
  uint64_t size = 0;
  const auto append = [&](std::string_view bytes) {
    if (absl::Status s = (*file)->WriteAt(size, bytes); !s.ok()) return s;
    size += bytes.size();
    return workspace_.progress(fmt::format("saving a snapshot: {} MiB", size >> 20), 0, 0);
  };
  if (absl::Status s = source_.Snapshot(append); !s.ok()) return s;
  const absl::StatusOr<Checkpoint> after = source_.Check({});
  if (!after.ok()) return after.status();
  name.to_ms = agent_.now_ms();

  auto image = server::OpenSnapshotImage((*folder)->fs(), path, server::DigestCheck::kRequired,
                                         (*folder)->PathOf("."));
  if (!image.ok()) return image.status();
  const absl::StatusOr<int64_t> revision = ReadRevision(image->reader);
  if (!revision.ok()) return revision.status();
  const absl::StatusOr<conclavepb::BackupAuth> auth = ReadAuth(image->reader);
  if (!auth.ok()) return auth.status();
  if (before->cluster_id() != timeline.cluster_id || after->cluster_id() != timeline.cluster_id ||
      before->revision() < archived_revision || *revision > after->revision()) {
    return absl::UnavailableError("cannot save a snapshot: the cluster was replaced or restored");
  }
  if (*revision < before->revision() || VersionOf(*auth) < before->auth_version()) {
    return absl::UnavailableError("cannot save a snapshot: the member lags behind the cluster");
  }
  name.first = name.last = *revision;
  if (absl::Status s = Upload(timeline, name, **file); !s.ok()) return s;
  saved_ms_ = name.to_ms;
  agent_.log(fmt::format("saved a snapshot of revision {}: {} bytes", name.last, size));
  return absl::OkStatus();
}

absl::Status Snapshotter::Upload(const Timeline& timeline, const Name& name, File& file) {
  const absl::StatusOr<uint64_t> size = file.Size();
  if (!size.ok()) return size.status();
  if (abandoned_.size() == kAbandonedMax) abandoned_.erase(abandoned_.begin());
  abandoned_.push_back(name);
  Manifest manifest;
  Name part = name.As(Kind::kPart);
  for (uint64_t offset = 0; offset < *size; offset += agent_.options.part_bytes, ++part.id) {
    const absl::StatusOr<std::string> bytes = file.ReadAt(offset, agent_.options.part_bytes);
    if (!bytes.ok()) return bytes.status();
    absl::Status status = workspace_.progress("uploading a snapshot", offset, *size);
    if (status.ok()) status = WriteObject(store_, timeline.KeyOf(part), *bytes);
    if (!status.ok()) return status;
    manifest.add_parts(part.Text());
  }
  absl::Status status = WriteObject(store_, timeline.KeyOf(name), manifest.SerializeAsString());
  // A manifest without a response may still arrive, and then needs its parts.
  if (status.ok() || absl::IsUnavailable(status)) abandoned_.pop_back();
  return status;
}

absl::Status Snapshotter::Verify(const Timeline& timeline) {
  const auto index = static_cast<size_t>(std::ranges::find(timeline.snapshots, newest_) -
                                         timeline.snapshots.begin());
  const size_t first = std::max<size_t>(index, 1) - 1;
  const absl::StatusOr<Verification> result = VerifyTimeline(store_, timeline, workspace_, first);
  if (!result.ok()) return result.status();
  unrestorable_ = result->restores_newest ? 0 : unrestorable_ + 1;
  for (const std::string& problem : result->problems) {
    agent_.log(fmt::format("verification failed: {}", problem));
  }
  if (!result->problems.empty()) {
    failed_ = newest_;
    unmarked_.reset();
    agent_.Update([](AgentStatus& s) { ++s.verification_failures; });
    return absl::OkStatus();
  }
  absl::Status status = WriteObject(store_, timeline.KeyOf(newest_.As(Kind::kVerified)), "");
  if (absl::IsResourceExhausted(status)) unmarked_ = newest_;
  if (status.ok()) agent_.log(fmt::format("verified the snapshot of revision {}", newest_.last));
  return status;
}

absl::Status Snapshotter::Prune(Timeline timeline) {
  pruned_ms_ = agent_.now_ms();
  if (unmarked_ && !timeline.IsVerified(*unmarked_)) {
    timeline.verified.push_back(unmarked_->As(Kind::kVerified));
    std::ranges::sort(timeline.verified);
  }
  absl::Status status = RemoveLeftovers(agent_, store_, timeline, abandoned_);
  status.Update(PruneExpired(agent_, store_, timeline, workspace_));
  return status;
}

}  // namespace conclave::backup
