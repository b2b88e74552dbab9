#include "kvstore/watch/hub.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/watch/event_encoding.h"

namespace conclave::kv {
namespace {

// Streams told of progress in one Run.
constexpr int kProgressStreamsPerRun = 64;
// A step sends this many times catch_up_bytes_max to all watchers together.
constexpr size_t kSentBatchesPerStep = 4;

bool RangesOverlap(const KeyRange& a, const KeyRange& b) {
  return a.Contains(b.begin) || b.Contains(a.begin);
}

}  // namespace

std::unique_ptr<WatchHub> WatchHub::New(const WatchOptions& options, const History* history,
                                        uint64_t seed, NewView new_view) {
  return std::make_unique<Hub>(options, history, Random(seed), std::move(new_view));
}

Hub::Hub(const WatchOptions& options, const History* history, Random random, NewView new_view)
    : options_(options),
      source_(history, std::move(new_view), options.recent_bytes_max),
      synced_(random.Stream("ranges").Next()),
      scans_(random.Stream("scans").Next()),
      progress_(options.progress_interval, random.Stream("progress").Next()) {}

Hub::~Hub() { CHECK_MSG(streams_.empty(), "streams must be destroyed before their hub"); }

std::unique_ptr<WatchStream> Hub::NewStream(WatchSink* sink) {
  if (streams_.empty()) source_.Attach(&history());
  const uint64_t number = next_stream_++;
  auto stream = std::make_unique<HubStream>(this, sink, number);
  streams_[number] = stream.get();
  return stream;
}

void Hub::Forget(uint64_t stream) {
  progress_.Remove(stream);
  sending_.erase(stream);
  streams_.erase(stream);
  if (!streams_.empty()) return;
  source_.ReleaseAllPins();
  large_.Clear();
}

void Hub::SetPermissionsVersion(uint64_t version) {
  if (std::exchange(permissions_version_, version) == version) return;
  if (SEEDED_BUG(kWatchOutlivesPermission)) return;
  for (const auto& [number, stream] : streams_) stream->OnPermissionsChanged();
}

// ---- Which set a watcher is in. ----

void Hub::Start(Watcher* watcher) {
  CHECK(watcher->state == Watcher::State::kUnplaced);
  const int64_t compact_revision = history().compact_revision();
  if (SEEDED_BUG(kCompactedWatcherSkips)) {
    watcher->next_revision = std::max(watcher->next_revision, compact_revision);
  }
  const int64_t last_behind = history().revision() - (SEEDED_BUG(kEventLostOnSync) ? 1 : 0);
  if (IsOvertaken(*watcher)) {
    SIM_REACHED("watch.started_before_compaction");
    watcher->stream->CancelCompacted(watcher, compact_revision);
  } else if (watcher->next_revision <= last_behind) {
    unsynced_.AddReady(watcher);
  } else {
    if (watcher->next_revision > history().revision() + 1) SIM_REACHED("watch.starts_in_future");
    synced_.Add(watcher);
    watcher->state = Watcher::State::kSynced;
    watcher->deferred = false;
    watcher->skips_search = false;
  }
}

void Hub::Stop(Watcher* watcher) {
  switch (watcher->state) {
    case Watcher::State::kUnplaced:
      return;
    case Watcher::State::kSynced:
      synced_.Remove(watcher);
      watcher->state = Watcher::State::kUnplaced;
      return;
    case Watcher::State::kScanning:
      scans_.Remove(watcher);
      [[fallthrough]];
    case Watcher::State::kReady:
    case Watcher::State::kSlow:
      unsynced_.Remove(watcher);
      return;
  }
}

void Hub::Resume(Watcher* watcher) {
  if (watcher->state != Watcher::State::kSlow) return;
  SIM_REACHED("watch.slow_resumed");
  if (source_.recent().Holds(watcher->next_revision)) watcher->skips_search = true;
  Stop(watcher);
  Start(watcher);
}

void Hub::FallBehind(Watcher* watcher, int64_t next_revision) {
  SIM_REACHED("watch.fell_behind");
  Stop(watcher);
  watcher->next_revision = next_revision;
  if (watcher->stream->IsHeldByMember()) watcher->deferred = true;
  unsynced_.AddSlow(watcher);
}

void Hub::Defer(Watcher* watcher, int64_t next_revision) {
  SIM_REACHED("watch.deferred");
  Stop(watcher);
  watcher->next_revision = next_revision;
  watcher->deferred = true;
  unsynced_.AddReady(watcher);
}

std::vector<Watcher*> Hub::AllWatchers() const {
  std::vector<Watcher*> all;
  for (const auto& [number, stream] : streams_) {
    for (const auto& [id, watcher] : stream->watchers()) all.push_back(watcher.get());
  }
  return all;
}

// ---- Compactions and snapshots. ----

void Hub::Compacted(int64_t compact_revision) {
  source_.Compacted(compact_revision, OldestDeferredRevision());
  source_.recent().ExpireBefore(source_.oldest());
  CancelOvertaken();
}

bool Hub::IsOvertaken(const Watcher& watcher) const {
  return NeededRevision(watcher) <
         (watcher.deferred ? source_.oldest() : history().compact_revision());
}

int64_t Hub::OldestDeferredRevision() const {
  int64_t oldest = std::numeric_limits<int64_t>::max();
  for (const Watcher* watcher : unsynced_.Before(oldest)) {
    if (watcher->deferred) oldest = std::min(oldest, NeededRevision(*watcher));
  }
  for (const auto& [number, stream] : streams_) {
    if (const auto& large = stream->large_response())
      oldest = std::min(oldest, large->rest.first.main);
  }
  return oldest;
}

void Hub::CancelOvertaken() {
  for (const auto& [number, stream] : streams_) {
    if (stream->large_response() && !large_.CanRead(stream->large_response()->rest))
      stream->Abort();
  }
  if (SEEDED_BUG(kCompactedWatcherSkips)) return;
  for (Watcher* watcher : unsynced_.Before(history().compact_revision() + 1)) {
    if (IsOvertaken(*watcher)) {
      SIM_REACHED("watch.overtaken_by_compaction");
      watcher->stream->CancelCompacted(watcher, history().compact_revision());
    } else if (watcher->measured && !large_.CanRead(*watcher->measured)) {
      Stop(watcher);
      watcher->measured.reset();  // measure again, without the previous values
      Start(watcher);
    }
  }
}

void Hub::Reload(const History* history) {
  source_.Attach(history);
  source_.recent().Clear();
  large_.Clear();
  if (SEEDED_BUG(kAdoptSkipsEvents)) return;
  CancelOvertaken();
  for (Watcher* watcher : AllWatchers()) {
    if (watcher->state == Watcher::State::kSynced) {
      watcher->next_revision = std::max(watcher->next_revision, published_revision_ + 1);
    }
    Stop(watcher);
    watcher->measured.reset();
    Start(watcher);
  }
}

// ---- Synced watchers: every revision as it is published. ----

void Hub::Publish(const std::vector<SharedRevisionEvents>& revisions) {
  for (const SharedRevisionEvents& revision : revisions) {
    // The ring is indexed by revision, so it cannot span the revisions that a raise has skipped.
    if (revision->revision > published_revision_ + 1) source_.recent().Clear();
    source_.recent().Add(revision);
    published_revision_ = revision->revision;
    if (!synced_.empty()) Deliver(*revision);
  }
}

void Hub::PassOver(int64_t revision) {
  CHECK(streams_.empty());
  if (!SEEDED_BUG(kPassedOverEventsMissed)) source_.recent().Clear();
  published_revision_ = revision;
}

void Hub::PublishFromHistory(int64_t revision, const std::vector<KeyRange>& changed) {
  source_.recent().Clear();
  const int64_t first = std::exchange(published_revision_, revision) + 1;
  for (Watcher* watcher : AllWatchers()) {
    const int64_t next = std::max(watcher->next_revision, first);
    if (watcher->state != Watcher::State::kSynced || next > revision) continue;
    const auto overlaps = [&](const KeyRange& keys) { return RangesOverlap(keys, watcher->range); };
    if (changed.empty() || std::ranges::any_of(changed, overlaps)) Defer(watcher, next);
  }
}

void Hub::Deliver(const RevisionEvents& revision) {
  // The record before an event is looked up now, while it is certainly there, not when a slow
  // client gets to it: clients take a change without prev_kv for an error even when a compaction
  // runs right behind (etcd-v3-behaviour.md section 6.4).
  for (const Event& event : revision.events) {
    found_.clear();
    synced_.Find(event.key, found_);
    if (found_.empty()) continue;
    if (batch_.IsRevisionTooLarge()) {
      batch_.Clear();
      return DeferWatchersOf(revision);
    }
    const EventView view = ViewOf(event);
    const auto load = [&] { return view; };
    batch_.Add(view, load, found_, /*catching_up=*/false);
  }
  SendBatch(revision.revision);
}

void Hub::DeferWatchersOf(const RevisionEvents& revision) {
  for (const Event& event : revision.events) {
    found_.clear();
    synced_.Find(event.key, found_);
    for (Watcher* watcher : found_) {
      if (watcher->next_revision <= revision.revision) Defer(watcher, revision.revision);
    }
  }
}

void Hub::SendBatch(int64_t header_revision) {
  size_t sent = 0;
  for (const EventBatch::Delivery& delivery : batch_.deliveries()) {
    Watcher* const watcher = delivery.watcher;
    const auto [bytes, events] = delivery.size;
    if (!delivery.blocked && events == 0) continue;
    if (!delivery.blocked && sent > kSentBatchesPerStep * options_.catch_up_bytes_max) {
      watcher->skips_search = true;
      Defer(watcher, delivery.first_revision);
    } else if (delivery.blocked || !watcher->stream->Admit(bytes)) {
      FallBehind(watcher, delivery.first_revision);
    } else {
      sent += bytes;
      events_sent_ += static_cast<int64_t>(events);
      const std::string_view encoded = batch_.Encoded(delivery);
      if (SEEDED_BUG(kEventDuplicatedOnSync) && NeededRevision(*watcher) > header_revision) {
        watcher->stream->SendEvents(watcher, header_revision, encoded, events);
      }
      watcher->stream->SendEvents(watcher, header_revision, encoded, events);
      if (delivery.full) {
        Stop(watcher);
        watcher->next_revision = delivery.last_revision;
        unsynced_.AddReady(watcher);
      }
    }
  }
  batch_.Clear();
}

// ---- Steps. ----

bool Hub::Run(Instant now) {
  progress_.StartClocks(now);
  ContinueLargeResponses();
  ServeReady(now);
  if (!scans_.empty()) AdvanceScans(now);
  if (unsynced_.size() == 0 && sending_.empty()) large_.Clear();
  if (source_.next_release() <= now) {
    source_.ReleasePins(now, OldestDeferredRevision());
    CancelOvertaken();
  }
  NotifyProgress(now);
  return NextRun() <= now;
}

Instant Hub::NextRun() const {
  if (unsynced_.any_ready() || !sending_.empty()) return Instant::min();
  const Instant next = std::min(progress_.Next(), source_.next_release());
  if (scans_.empty()) return next;
  if (scans_.FirstFrom(FirstNearRevision()) != nullptr) return Instant::min();
  return std::min(next, scans_paused_until_);
}

// ---- Progress. ----

void Hub::NotifyProgress(Instant now) {
  for (int i = 0; i < kProgressStreamsPerRun; ++i) {
    const std::optional<uint64_t> stream = progress_.TakeDue(now);
    if (!stream) return;
    if (!streams_.at(*stream)->NotifyProgress()) progress_.Remove(*stream);
  }
}

WatchStats Hub::Stats() const {
  WatchStats stats;
  stats.streams = static_cast<int64_t>(streams_.size());
  for (const auto& [number, stream] : streams_) {
    stats.watchers += static_cast<int64_t>(stream->watcher_count());
  }
  stats.unsynced = static_cast<int64_t>(unsynced_.size());
  stats.slow = static_cast<int64_t>(unsynced_.slow());
  stats.revisions_behind = unsynced_.Behind(history().revision());
  stats.events_sent = events_sent_;
  return stats;
}

}  // namespace conclave::kv
