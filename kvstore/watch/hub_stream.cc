#include "kvstore/watch/hub_stream.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/watch/event_encoding.h"
#include "kvstore/watch/hub.h"

namespace conclave::kv {
namespace {

// The reserved id of refused creations and of progress for the whole stream.
constexpr int64_t kNoWatcherId = -1;

// Texts of the reference (etcd-v3-behaviour.md section 6.2).
constexpr std::string_view kEmptyRangeReason = "mvcc: watcher range is empty";
constexpr std::string_view kDuplicateIdReason =
    "mvcc: duplicate watch ID provided on the WatchStream";

constexpr size_t kHeldRepliesMax = 16'384;

}  // namespace

HubStream::HubStream(Hub* hub, WatchSink* sink, uint64_t number)
    : hub_(hub), sink_(sink), number_(number) {}

HubStream::~HubStream() {
  for (const auto& [id, watcher] : watchers_) hub_->Stop(watcher.get());
  hub_->Forget(number_);
}

int64_t HubStream::StoreRevision() const { return hub_->history().revision(); }

void HubStream::Create(const WatchCreate& create) {
  KeyRange range = WatchedRange(create.key, create.range_end);
  if (create.start_revision < 0) return Refuse(MessageOf(ErrCompacted()));
  if (range.empty()) return Refuse(kEmptyRangeReason);
  if (create.watch_id != 0 && Taken(create.watch_id)) return Refuse(kDuplicateIdReason);

  ExtendBounds(range);
  auto owned = std::make_unique<Watcher>();
  Watcher* const watcher = owned.get();
  watcher->stream = this;
  watcher->id = create.watch_id != 0 ? create.watch_id : ChooseId();
  watcher->range = std::move(range);
  watcher->start_revision = create.start_revision;
  watcher->progress_notify = create.progress_notify;
  watcher->prev_kv = create.prev_kv;
  watcher->fragment = create.fragment;
  watcher->progress_after_events = create.progress_after_events;
  watcher->no_put = create.no_put;
  watcher->no_delete = create.no_delete;
  watcher->next_revision = create.start_revision == 0 ? StoreRevision() + 1 : create.start_revision;
  watchers_[watcher->id] = std::move(owned);

  Reply({.watch_id = watcher->id, .header_revision = StoreRevision(), .created = true});
  if (watcher->progress_notify) hub_->StartProgress(number_);
  hub_->Start(watcher);
}

void HubStream::Refuse(std::string_view reason) {
  Reply({.watch_id = kNoWatcherId,
         .header_revision = StoreRevision(),
         .created = true,
         .canceled = true,
         .cancel_reason = std::string(reason)});
}

void HubStream::ExtendBounds(const KeyRange& range) {
  std::string end = range.single_key ? range.begin + '\0' : range.end;
  if (watchers_.empty() || range.begin < bounds_.begin) bounds_.begin = range.begin;
  const bool ends_later = !bounds_.end.empty() && (end.empty() || end > bounds_.end);
  if (watchers_.empty() || ends_later) bounds_.end = std::move(end);
}

bool HubStream::Taken(int64_t watch_id) const {
  return watchers_.contains(watch_id) || compacted_ids_.contains(watch_id);
}

int64_t HubStream::ChooseId() {
  while (Taken(next_id_)) ++next_id_;
  return next_id_++;
}

void HubStream::Cancel(int64_t watch_id) {
  const auto found = watchers_.find(watch_id);
  if (found != watchers_.end()) {
    hub_->Stop(found->second.get());
    watchers_.erase(found);
  } else if (compacted_ids_.erase(watch_id) == 0) {
    return;
  }
  Reply({.watch_id = watch_id, .header_revision = StoreRevision(), .canceled = true});
}

void HubStream::CancelUnless(absl::FunctionRef<bool(const KeyRange&)> allowed,
                             std::string_view reason) {
  // Most users may read everything between their watches, so most streams need only this check.
  if (allowed(bounds_)) return;
  for (auto it = watchers_.begin(); it != watchers_.end();) {
    Watcher* const watcher = (it++)->second.get();
    if (allowed(watcher->range)) continue;
    SIM_REACHED("watch.permission_lost");
    CancelWithReason(watcher, reason);
  }
}

bool HubStream::WatchesAny(absl::FunctionRef<bool(const KeyRange&)> matches) const {
  return std::ranges::any_of(watchers_,
                             [&](const auto& watcher) { return matches(watcher.second->range); });
}

void HubStream::CancelWithReason(Watcher* watcher, std::string_view reason) {
  const int64_t id = watcher->id;
  hub_->Stop(watcher);
  watchers_.erase(id);
  Reply({.watch_id = id,
         .header_revision = StoreRevision(),
         .canceled = true,
         .cancel_reason = std::string(reason)});
}

void HubStream::CancelCompacted(Watcher* watcher, int64_t compact_revision) {
  const int64_t id = watcher->id;
  hub_->Stop(watcher);
  watchers_.erase(id);
  compacted_ids_.insert(id);
  // The header's revision is 0 here and nowhere else (etcd-v3-wire.md section 5).
  Reply({.watch_id = id, .canceled = true, .compact_revision = compact_revision});
}

bool HubStream::IsCurrent(const Watcher& watcher) const {
  if (SEEDED_BUG(kProgressAheadOfEvents)) return true;
  return watcher.state == Watcher::State::kSynced && watcher.start_revision <= StoreRevision();
}

void HubStream::RequestProgress() {
  // A stream that cannot take more gets nothing: a client that asks without reading must not fill
  // memory.
  if (watchers_.empty() || !Writable()) return;
  for (const auto& [id, watcher] : watchers_) {
    if (!IsCurrent(*watcher)) {
      SIM_REACHED("watch.progress_request_ignored");
      return;
    }
  }
  Reply({.watch_id = kNoWatcherId, .header_revision = StoreRevision()});
}

bool HubStream::NotifyProgress() {
  bool wanted = false;
  for (const auto& [id, watcher] : watchers_) {
    if (!watcher->progress_notify) continue;
    wanted = true;
    const bool needless = std::exchange(watcher->sent_since_tick, false);
    if (!IsCurrent(*watcher)) SIM_REACHED("watch.progress_withheld");
    if (needless || !IsCurrent(*watcher) || !Writable()) continue;
    SIM_REACHED("watch.progress_sent");
    Reply({.watch_id = id, .header_revision = StoreRevision()});
  }
  return wanted;
}

bool HubStream::Admit(size_t bytes) {
  if (!Writable()) return false;
  awaits_memory_ = !sink_->Admit(bytes);
  return !awaits_memory_;
}

void HubStream::Resume() {
  if (sink_->Writable()) awaits_memory_ = false;
  if (large_response_) return hub_->ResumeLargeResponse(number_);
  // Collected first: a watcher that compaction has overtaken is cancelled, and leaves the map.
  std::vector<Watcher*> all;
  for (const auto& [id, watcher] : watchers_) all.push_back(watcher.get());
  for (Watcher* watcher : all) hub_->Resume(watcher);
}

void HubStream::SendEvents(Watcher* watcher, int64_t header_revision,
                           std::string_view encoded_events, size_t event_count) {
  watcher->sent_since_tick = true;
  WatchMessage message{.watch_id = watcher->id,
                       .header_revision = header_revision,
                       .encoded_events = encoded_events,
                       .event_count = event_count,
                       .progress_follows = watcher->progress_after_events};
  if (NeedsFragments(*watcher, encoded_events.size())) return SendFragments(std::move(message));
  sink_->Send(std::move(message));
}

bool HubStream::NeedsFragments(const Watcher& watcher, size_t bytes) const {
  return watcher.fragment && bytes + kResponseOverheadMax >= hub_->options().response_bytes_max;
}

void HubStream::SendFragments(WatchMessage message) {
  const size_t response_bytes_max = hub_->options().response_bytes_max;
  const bool continues = message.fragment;
  // Every part stays below the limit, overhead included, unless it is a single event.
  const size_t part_bytes_max =
      response_bytes_max > kResponseOverheadMax ? response_bytes_max - kResponseOverheadMax - 1 : 0;
  const std::vector<EncodedPart> parts = SplitEncodedEvents(message.encoded_events, part_bytes_max);
  for (const EncodedPart& part : parts) {
    message.fragment = continues || &part != &parts.back();
    message.encoded_events = part.bytes;
    message.event_count = part.event_count;
    sink_->Send(message);
  }
}

void HubStream::Reply(WatchMessage message) {
  if (large_response_) {
    SIM_REACHED("watch.reply_held");
    if (held_replies_.size() == kHeldRepliesMax) return Abort();
    held_replies_.push_back(std::move(message));
  } else if (!aborted_) {
    sink_->Send(std::move(message));
  }
}

void HubStream::BeginLargeResponse(Watcher* watcher, const MeasuredEvents& events) {
  watcher->sent_since_tick = true;
  large_response_ = {.watch_id = watcher->id,
                     .header_revision = StoreRevision(),
                     .range = watcher->range,
                     .no_put = watcher->no_put,
                     .no_delete = watcher->no_delete,
                     .fragment = NeedsFragments(*watcher, events.bytes),
                     .rest = events};
}

bool HubStream::SendChunk(const EventChunk& chunk) {
  LargeResponse& response = *large_response_;
  const size_t bytes = chunk.encoded.size();
  const bool last = chunk.next_sub > response.rest.last_sub;
  // The size can differ from the measured one if a snapshot has repaired a diverged state.
  if (last ? bytes != response.rest.bytes : bytes >= response.rest.bytes) {
    Abort();
    return false;
  }
  if (bytes > 0 && !sink_->Admit(bytes)) return false;
  response.rest.first.sub = chunk.next_sub;
  response.rest.bytes -= bytes;
  WatchMessage message{.watch_id = response.watch_id,
                       .header_revision = response.header_revision,
                       .encoded_events = chunk.encoded,
                       .event_count = chunk.events};
  if (response.fragment) {
    message.fragment = !last;
    SendFragments(std::move(message));
  } else if (bytes > 0) {
    message.bytes_before = response.bytes_sent;
    message.bytes_after = response.rest.bytes;
    sink_->Send(std::move(message));
  }
  response.bytes_sent += bytes;
  if (!last) return true;
  large_response_.reset();
  for (WatchMessage& reply : std::exchange(held_replies_, {})) sink_->Send(std::move(reply));
  return true;
}

void HubStream::Abort() {
  SIM_REACHED("watch.large_response_aborted");
  large_response_.reset();
  held_replies_.clear();
  aborted_ = true;
  sink_->Abort();
}

}  // namespace conclave::kv
