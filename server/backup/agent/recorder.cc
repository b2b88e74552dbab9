#include "server/backup/agent/recorder.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/text.h"

namespace conclave::backup {
namespace {

constexpr int64_t kMarkEveryMs = 1'000;
constexpr int64_t kWatchStallMs = 30'000;
constexpr int64_t kFinishMs = 5'000;
constexpr size_t kWaitingMarksMax = 4096;  // beyond this, no mark is taken
constexpr int kLeasesPerRequest = 4096;
constexpr int64_t kLeaseGone = -1;
// The comparison with the archive on a resume ends at the first of these limits.
constexpr int64_t kComparedRevisionsMax = 1'000;
constexpr int kComparedSegmentsMax = 32;
constexpr size_t kComparedBytesMax = 8 << 20;

}  // namespace

absl::Status Recorder::Step() {
  absl::Status status = Upload();
  if (status.ok()) {
    status = connected_ ? Follow() : Connect();
    if (!status.ok()) Disconnect();
    // If the cluster is lost, these are its last writes.
    status.Update(Upload());
  } else if (connected_ && !TakeMarkIfDue().ok()) {
    // The events can be read after the store's outage, but their times cannot.
    Disconnect();
  }
  if (!status.ok()) agent_.Update([](AgentStatus& s) { ++s.record_failures; });
  return status;
}

absl::Status Recorder::Finish() {
  const int64_t began_ms = agent_.now_ms();
  bool following = connected_ && TakeMark().ok();
  const int64_t target = marks_.empty() ? revision_ : marks_.back().revision();
  while (following && (comparing_ || revision_ < target) &&
         !agent_.HasPassed(began_ms, kFinishMs)) {
    following = Step().ok();
  }
  if (following) ResolveLeases().IgnoreError();  // the next agent asks again
  Disconnect();
  return Upload();
}

absl::Status Recorder::Connect() {
  // Listing costs money and time, so it waits until the cluster answers.
  if (absl::Status s = source_.Check({}).status(); !s.ok()) return s;
  const absl::StatusOr<std::vector<Timeline>> timelines = ListTimelines(store_);
  if (!timelines.ok()) return timelines.status();
  // Another agent may archive more while this one lists, so the cluster is asked again.
  const absl::StatusOr<Checkpoint> now = source_.Check({});
  if (!now.ok()) return now.status();
  const Timeline* newest = nullptr;
  for (const Timeline& timeline : *timelines) {
    if (timeline.cluster_id == now->cluster_id()) newest = &timeline;
  }
  timeline_ = {.number = timelines->empty() ? 1 : timelines->back().number + 1,
               .cluster_id = now->cluster_id()};
  revision_ = now->revision();
  digest_ = 0;
  archived_digests_.clear();
  previous_.clear();
  leases_.clear();
  if (newest != nullptr && newest->name() != diverged_ && newest->LastRevision() <= revision_) {
    if (absl::Status s = Resume(*newest, *now); !s.ok()) return s;
  }
  segment_first_ = revision_ + 1;
  auth_version_ = 0;
  progress_ms_ = agent_.now_ms();
  comparing_ = digest_ != 0;
  if (!comparing_) StartSession();
  source_.Watch(comparing_ ? archived_digests_.begin()->first : revision_);
  connected_ = true;
  return TakeMark();
}

absl::Status Recorder::Resume(const Timeline& timeline, const Checkpoint& checkpoint) {
  if (!timeline.segments.empty()) {
    const Name name = std::ranges::max(
        timeline.segments, {}, [](const Name& each) { return std::pair(each.last, each.to_ms); });
    Segment segment;
    if (absl::Status s = ReadMessage(store_, timeline.KeyOf(name), segment); !s.ok()) {
      if (!absl::IsDataLoss(s)) return s;
      // Nothing can be restored across that segment, and a new timeline gets a new snapshot.
      agent_.log(std::string(MessageOf(s)));
      return absl::OkStatus();
    }
    for (const Mark& mark : segment.marks()) {
      if (mark.auth_version() > checkpoint.auth_version()) return absl::OkStatus();
    }
    for (const UsedLease& lease : segment.leases()) {
      if (lease.ttl_seconds() == 0) leases_[lease.id()] = lease;
    }
    revision_ = name.last;
    digest_ = segment.last_digest();
    previous_ = name.Text();
  } else if (!timeline.snapshots.empty()) {
    revision_ = timeline.LastRevision();
  }
  timeline_.number = timeline.number;
  return digest_ == 0 ? absl::OkStatus() : LoadDigests(timeline);
}

// The last revision alone is not enough: a job that runs again after a rollback of the cluster
// often ends with the same write.
absl::Status Recorder::LoadDigests(const Timeline& timeline) {
  archived_digests_[revision_] = digest_;
  const int64_t after = revision_ - kComparedRevisionsMax;
  int segments = 0;
  size_t bytes = 0;
  for (auto name = timeline.segments.rbegin(); name != timeline.segments.rend(); ++name) {
    const bool adds_revisions = name->first <= name->last && name->last > after &&
                                name->first < archived_digests_.begin()->first;
    if (!adds_revisions) continue;
    if (++segments > kComparedSegmentsMax || bytes >= kComparedBytesMax) break;
    std::map<int64_t, uint64_t> digests;
    const auto take = [&](const mvccpb::Event& event) {
      uint64_t& digest = digests[event.kv().mod_revision()];
      digest = ExtendDigest(digest, event);
      bytes += event.ByteSizeLong();
      return absl::OkStatus();
    };
    Segment segment;
    absl::Status status = ReadMessage(store_, timeline.KeyOf(*name), segment);
    if (status.ok()) status = ReadEvents(store_, timeline, segment, after, take);
    if (absl::IsDataLoss(status)) continue;  // verification reports it
    if (!status.ok()) return status;
    archived_digests_.merge(digests);
  }
  return absl::OkStatus();
}

void Recorder::StartSession() {
  comparing_ = false;
  closed_ms_ = 0;  // the first segment is uploaded at once
  agent_.log(fmt::format("recording {} after revision {}", timeline_.name(), revision_));
  agent_.Update([this](AgentStatus& status) {
    ++status.session;
    status.timeline = timeline_.name();
    status.archived_revision = revision_;
  });
}

void Recorder::Disconnect() {
  if (connected_) CloseSegment();
  source_.CloseWatch();
  connected_ = false;
  open_ = {};
  marks_.clear();
}

absl::Status Recorder::Follow() {
  if (absl::Status s = TakeMarkIfDue(); !s.ok()) return s;
  auto response = source_.Next(std::chrono::milliseconds(50));
  if (!response.ok()) return response.status();
  if (response->has_value()) {
    if (absl::Status s = TakeResponse(**response); !s.ok()) return s;
  }
  const bool is_behind = comparing_ || (!marks_.empty() && marks_.back().revision() > revision_);
  if (!is_behind) progress_ms_ = agent_.now_ms();
  if (is_behind && agent_.HasPassed(progress_ms_, kWatchStallMs)) {
    return absl::UnavailableError(fmt::format("the watch has stalled at revision {}", revision_));
  }
  if (segment_bytes_ >= agent_.options.segment_bytes ||
      agent_.HasPassed(closed_ms_, agent_.options.interval_ms)) {
    if (absl::Status s = ResolveLeases(); !s.ok()) return s;
    CloseSegment();
  }
  return absl::OkStatus();
}

absl::Status Recorder::TakeMarkIfDue() {
  const int64_t every_ms = std::min(kMarkEveryMs, agent_.options.interval_ms);
  return agent_.HasPassed(marked_ms_, every_ms) ? TakeMark() : absl::OkStatus();
}

absl::Status Recorder::TakeMark() {
  conclavepb::BackupCheckpointRequest request;
  request.set_known_auth_version(auth_version_);
  absl::StatusOr<Checkpoint> checkpoint = source_.Check(request);
  if (!checkpoint.ok()) return checkpoint.status();
  marked_ms_ = agent_.now_ms();
  if (checkpoint->cluster_id() != timeline_.cluster_id || checkpoint->revision() < revision_) {
    return absl::UnavailableError("the cluster was replaced or restored");
  }
  agent_.Update([&](AgentStatus& status) { status.cluster_revision = checkpoint->revision(); });
  if (marks_.size() < kWaitingMarksMax) {
    Mark& mark = marks_.emplace_back();
    mark.set_time_ms(marked_ms_);
    mark.set_revision(checkpoint->revision());
    mark.set_auth_version(checkpoint->auth_version());
    if (checkpoint->has_auth()) mark.mutable_auth()->Swap(checkpoint->mutable_auth());
    auth_version_ = checkpoint->auth_version();
  }
  return ResolveLeases();
}

absl::Status Recorder::ResolveLeases() {
  for (auto next = leases_.begin(); next != leases_.end();) {
    conclavepb::BackupCheckpointRequest request;
    request.set_known_auth_version(auth_version_);
    for (; next != leases_.end() && request.leases_size() < kLeasesPerRequest; ++next) {
      if (next->second.ttl_seconds() == 0) request.add_leases(next->first);
    }
    if (request.leases_size() == 0) break;
    const absl::StatusOr<Checkpoint> checkpoint = source_.Check(request);
    if (!checkpoint.ok()) return checkpoint.status();
    if (checkpoint->cluster_id() != timeline_.cluster_id ||
        checkpoint->lease_ttls_size() != request.leases_size()) {
      return absl::UnavailableError("the cluster was replaced or restored");
    }
    for (int i = 0; i < request.leases_size(); ++i) {
      const int64_t ttl_seconds = checkpoint->lease_ttls(i);
      leases_[request.leases(i)].set_ttl_seconds(ttl_seconds > 0 ? ttl_seconds : kLeaseGone);
    }
  }
  return absl::OkStatus();
}

absl::Status Recorder::TakeResponse(etcdserverpb::WatchResponse& response) {
  if (response.header().cluster_id() != timeline_.cluster_id) {
    return absl::UnavailableError("the watch has reached another cluster");
  }
  if (const int64_t compacted = response.compact_revision(); compacted > 0) {
    if (!comparing_ || compacted > revision_) return SkipGap(compacted);
    // Only archived revisions are gone, so the comparison continues with the rest.
    open_ = {};
    source_.Watch(std::min(compacted + 1, revision_));
    return absl::OkStatus();
  }
  if (response.canceled()) {
    return absl::UnavailableError(
        fmt::format("the member has cancelled the watch: {}", response.cancel_reason()));
  }
  if (response.events_size() == 0) return absl::OkStatus();
  progress_ms_ = agent_.now_ms();
  for (mvccpb::Event& event : *response.mutable_events()) {
    if (absl::Status s = TakeEvent(event); !s.ok()) return s;
  }
  return response.fragment() ? absl::OkStatus() : CompleteRevision();
}

absl::Status Recorder::SkipGap(int64_t compacted) {
  CloseSegment();
  open_ = {};
  marks_.clear();
  if (absl::Status s = Upload(); !s.ok()) return s;
  auth_version_ = 0;
  if (absl::Status s = TakeMark(); !s.ok()) return s;
  const int64_t current = marks_.back().revision();
  agent_.log(fmt::format(
      "gap: the cluster was compacted at revision {}, so revisions {} to {} are not archived",
      compacted, revision_ + 1, current));
  agent_.Update([](AgentStatus& status) { ++status.gaps; });
  revision_ = current;
  segment_first_ = revision_ + 1;
  digest_ = 0;
  StartSession();
  source_.Watch(revision_);
  return absl::OkStatus();
}

absl::Status Recorder::TakeEvent(mvccpb::Event& event) {
  const int64_t number = event.kv().mod_revision();
  if (number != open_.number) {
    if (absl::Status s = CompleteRevision(); !s.ok()) return s;
    // Every revision has an event, except those that a restore or a raise has skipped.
    const bool is_expected =
        comparing_ ? number <= revision_ : number == revision_ || FollowsRevision(event, revision_);
    if (!is_expected) return Diverge(revision_);
    open_.number = number;
  }
  open_.digest = ExtendDigest(open_.digest, event);
  if (number <= revision_) return absl::OkStatus();  // archived already
  if (event.kv().lease() != 0) open_.leases.push_back(event.kv().lease());
  open_.bytes += sizeof(mvccpb::Event) + sizeof(mvccpb::KeyValue) + event.ByteSizeLong();
  open_.content.add_events()->Swap(&event);
  if (open_.bytes < agent_.options.segment_bytes) return absl::OkStatus();
  // Only the first revision of a segment may have parts.
  if (segment_first_ <= revision_) {
    if (absl::Status s = ResolveLeases(); !s.ok()) return s;
    CloseSegment();
  }
  const Name name{.kind = Kind::kPart,
                  .first = number,
                  .last = number,
                  .from_ms = agent_.now_ms(),
                  .id = agent_.random()};
  Segment part;
  part.mutable_events()->Swap(open_.content.mutable_events());
  uploads_.emplace_back(name, part.SerializeAsString());
  open_.content.add_parts(name.Text());
  open_.bytes = 0;
  return absl::OkStatus();
}

absl::Status Recorder::CompleteRevision() {
  OpenRevision complete = std::exchange(open_, {});
  if (complete.number == 0) return absl::OkStatus();
  if (comparing_) {
    const auto archived = archived_digests_.find(complete.number);
    if (archived != archived_digests_.end() && archived->second != complete.digest) {
      return Diverge(complete.number);
    }
    if (complete.number < revision_) return absl::OkStatus();
    StartSession();
  }
  revision_ = complete.number;
  digest_ = complete.digest;
  for (const std::string& part : complete.content.parts()) segment_.add_parts(part);
  for (mvccpb::Event& event : *complete.content.mutable_events()) {
    segment_.add_events()->Swap(&event);
  }
  segment_bytes_ += complete.bytes;
  for (const int64_t id : complete.leases) {
    const auto [lease, is_new] = leases_.try_emplace(id);
    if (!is_new) continue;
    lease->second.set_id(id);
    lease->second.set_revision(revision_);
  }
  return absl::OkStatus();
}

absl::Status Recorder::Diverge(int64_t revision) {
  diverged_ = timeline_.name();
  return absl::UnavailableError(
      fmt::format("the cluster's history differs from {} at revision {}, so a new timeline begins",
                  diverged_, revision));
}

void Recorder::CloseSegment() {
  if (comparing_) return;
  for (; !marks_.empty() && marks_.front().revision() <= revision_; marks_.pop_front()) {
    segment_.add_marks()->Swap(&marks_.front());
  }
  const bool has_marks = segment_.marks_size() > 0;
  if (!has_marks && segment_first_ > revision_) return;
  closed_ms_ = agent_.now_ms();
  const Name name{.kind = Kind::kSegment,
                  .first = segment_first_,
                  .last = revision_,
                  .from_ms = has_marks ? segment_.marks(0).time_ms() : 0,
                  .to_ms = has_marks ? segment_.marks().rbegin()->time_ms() : closed_ms_,
                  .id = agent_.random()};
  for (const auto& [id, lease] : leases_) *segment_.add_leases() = lease;
  std::erase_if(leases_, [](const auto& entry) { return entry.second.ttl_seconds() != 0; });
  segment_.set_previous(std::exchange(previous_, name.Text()));
  segment_.set_last_digest(digest_);
  uploads_.emplace_back(name, std::exchange(segment_, {}).SerializeAsString());
  segment_first_ = revision_ + 1;
  segment_bytes_ = 0;
}

absl::Status Recorder::Upload() {
  for (; !uploads_.empty(); uploads_.pop_front()) {
    const Name& name = uploads_.front().first;
    absl::Status status = WriteObject(store_, timeline_.KeyOf(name), uploads_.front().second);
    const bool had_failed = std::exchange(upload_failed_, !status.ok());
    if (!status.ok()) return status;
    if (had_failed) {
      agent_.log("the archive accepts uploads again");
      agent_.Update([](AgentStatus& s) { ++s.outages; });
    }
    if (name.kind != Kind::kSegment) continue;
    agent_.Update([&name](AgentStatus& s) {
      ++s.segments;
      s.archived_revision = name.last;
      if (name.from_ms != 0 && s.covered_session == s.session) s.restorable_ms = name.to_ms;
    });
  }
  return absl::OkStatus();
}

}  // namespace conclave::backup
