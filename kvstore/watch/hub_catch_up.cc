// The part of the hub that serves unsynced watchers, in bounded steps. A watcher of few keys
// with few changes is served by a search of those keys. All others share scans of the history.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "kvstore/watch/event_encoding.h"
#include "kvstore/watch/hub.h"
#include "kvstore/watch/work.h"

namespace conclave::kv {
namespace {

// A failed search wastes its work. It gets less if a scan will pass the watcher anyway.
constexpr SearchLimits kSearchAlone = {.rows = 2048, .events = 128};
constexpr SearchLimits kSearchBeforeScan = {.rows = 128, .events = 16};

// Watchers that are only this far behind never wait for long scans.
constexpr int64_t kNearRevisions = 16;

// A client resumes its watches one by one, and each would wait for a step of a scan that it has
// missed. Long scans therefore pause while watchers keep joining, but not all the time.
constexpr Duration kPauseAfterJoin = Milliseconds(20);
constexpr Duration kPauseMax = Milliseconds(100);
constexpr Duration kPausePeriod = Milliseconds(125);

}  // namespace

void Hub::ServeReady(Instant now) {
  for (size_t work = 0; unsynced_.any_ready() && work < options_.step_work_max;) {
    Watcher* const watcher = unsynced_.NextReady();
    Stop(watcher);
    work += kWatcherWork;
    if (!watcher->stream->Writable()) {
      SIM_REACHED("watch.too_slow_to_catch_up");
      unsynced_.AddSlow(watcher);
    } else if (watcher->measured) {
      BeginLargeResponse(watcher, work);
    } else if (watcher->next_revision >= FirstNearRevision() || !ServeBySearch(watcher, work)) {
      const bool is_new = !std::exchange(watcher->has_scanned, true);
      if (is_new && watcher->next_revision < FirstNearRevision() && scan_is_long_ &&
          !scans_.empty()) {
        if (now >= pause_began_ + kPausePeriod) pause_began_ = now;
        scans_paused_until_ = std::min(now + kPauseAfterJoin, pause_began_ + kPauseMax);
      }
      unsynced_.AddScanning(watcher);
      scans_.Add(watcher);
    }
  }
  if (unsynced_.any_ready()) SIM_REACHED("watch.catch_up_goes_on");
}

bool Hub::ServeBySearch(Watcher* watcher, size_t& work) {
  if (std::exchange(watcher->skips_search, true)) return false;
  const ScanGroup* const rear = scans_.FirstFrom(0);
  const bool on_the_way = rear != nullptr && rear->position.main <= watcher->next_revision;
  SearchLimits limits = on_the_way ? kSearchBeforeScan : kSearchAlone;
  limits.events = std::min(limits.events, static_cast<int64_t>(options_.catch_up_revisions_max));
  limits.bytes = static_cast<int64_t>(options_.catch_up_bytes_max);
  SearchLimits left = limits;
  const std::optional<std::vector<Event>> events =
      source_.Search(watcher->range, watcher->next_revision, left);
  work += kViewWork + static_cast<size_t>(limits.rows - left.rows) +
          static_cast<size_t>(limits.events - left.events) * kLookupWork +
          static_cast<size_t>(limits.bytes - left.bytes) / kBytesPerWork;
  if (!events) return false;

  SIM_REACHED("watch.caught_up_by_key");
  for (const Event& event : *events) {
    const EventView view = ViewOf(event);
    const auto load = [&] { return view; };
    batch_.Add(view, load, {&watcher, 1}, /*catching_up=*/true);
  }
  work += batch_.work();
  watcher->next_revision = history().revision() + 1;
  watcher->skips_search = false;
  SendBatch(history().revision());
  if (watcher->state == Watcher::State::kUnplaced) Start(watcher);
  return true;
}

int64_t Hub::FirstNearRevision() const {
  const int64_t next = history().revision() + 1;
  return std::max(next - kNearRevisions, source_.recent().oldest().value_or(next));
}

void Hub::AdvanceScans(Instant now) {
  ScanGroup* const near = scans_.FirstFrom(FirstNearRevision());
  const bool any_far = scans_.FirstFrom(0) != near;
  if (near != nullptr) Advance(near);
  if (any_far && now >= scans_paused_until_) {
    scans_paused_until_ = Instant::min();
    scan_is_long_ |= Advance(scans_.TakeTurn()) >= options_.step_work_max / 4;
    if (scans_.empty()) scan_is_long_ = false;
  }
}

size_t Hub::Advance(ScanGroup* group) {
  size_t work = 0;
  if (group->measuring) {
    SIM_REACHED("watch.large_revision_measured");
    const int64_t revision = group->position.main;
    for (Watcher* watcher : scans_.Measure(group, large_)) Defer(watcher, revision);
  } else {
    scans_.Collect(group, source_, batch_);
    work = batch_.work();
    SendBatch(history().revision());
  }
  while (const ScanGroup* finished = scans_.FirstFrom(history().revision() + 1)) {
    Watcher* const watcher = finished->watchers.front();
    Stop(watcher);
    Start(watcher);
  }
  return work;
}

void Hub::BeginLargeResponse(Watcher* watcher, size_t& work) {
  const MeasuredEvents events = *std::exchange(watcher->measured, std::nullopt);
  HubStream* const stream = watcher->stream;
  if (!watcher->fragment && events.bytes > options_.message_bytes_max) {
    return stream->CancelWithReason(
        watcher, fmt::format("conclave: the events of revision {} have {} bytes, more than fit in "
                             "one response; watch with fragments",
                             events.first.main, events.bytes));
  }
  stream->BeginLargeResponse(watcher, events);
  watcher->next_revision = events.first.main + 1;
  Start(watcher);
  SendChunk(stream, work);
  if (stream->large_response()) sending_.insert(stream->number());
}

void Hub::ContinueLargeResponses() {
  for (size_t work = 0; !sending_.empty() && work < options_.step_work_max;) {
    const auto next = sending_.upper_bound(last_sending_);
    last_sending_ = next != sending_.end() ? *next : *sending_.begin();
    HubStream* const stream = streams_.at(last_sending_);
    if (!SendChunk(stream, work) || !stream->large_response()) sending_.erase(last_sending_);
    if (stream->large_response()) continue;
    work += stream->watcher_count();
    stream->Resume();
  }
}

bool Hub::SendChunk(HubStream* stream, size_t& work) {
  work += kWatcherWork;
  if (!stream->AcceptsChunk()) return false;
  const EventChunk& chunk = large_.NextChunk(*stream->large_response(), work);
  if (!stream->SendChunk(chunk)) return false;
  work += chunk.encoded.size() / kBytesPerWork;
  events_sent_ += static_cast<int64_t>(chunk.events);
  return true;
}

}  // namespace conclave::kv
