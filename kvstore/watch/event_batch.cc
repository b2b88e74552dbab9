#include "kvstore/watch/event_batch.h"

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/watch/hub_stream.h"
#include "kvstore/watch/work.h"

namespace conclave::kv {

void EventBatch::Add(const EventView& event, HistoryView::Load load,
                     std::span<Watcher* const> watchers, bool catching_up) {
  const int64_t revision = event.record.mod.main;
  std::array<Slice, 2> forms;
  work_ += watchers.size() / kMatchesPerWork;
  for (Watcher* watcher : watchers) {
    if (revision < watcher->next_revision) {
      SIM_REACHED("watch.event_before_start");
      continue;
    }
    const bool unfiltered = catching_up && SEEDED_BUG(kFilterIgnoredOnCatchUp);
    if (!watcher->Wants(event.is_delete) && !unfiltered) continue;
    Delivery& delivery = DeliveryTo(watcher, revision);
    if (delivery.blocked || delivery.full) continue;

    Slice& slice = forms[watcher->prev_kv];
    if (slice.end == 0) {
      if (bytes() == bytes_before_revision_) ++revisions_;
      std::string& out = encoded_[watcher->prev_kv];
      const bool omitted = catching_up && SEEDED_BUG(kPrevKvMissingOnCatchUp);
      slice.begin = out.size();
      work_ += source_->Encode(load(), watcher->prev_kv && !omitted, out);
      slice.end = out.size();
    }
    if (delivery.last_revision != revision) delivery.before_last_revision = delivery.size;
    delivery.last_revision = revision;
    delivery.size.bytes += slice.end - slice.begin;
    ++delivery.size.events;
    // Only a single revision may exceed the limit, above which gRPC clients reject a message.
    delivery.full = revision != delivery.first_revision &&
                    delivery.size.bytes + kResponseOverheadMax > options_->catch_up_bytes_max;
    if (delivery.full) {
      delivery.size = delivery.before_last_revision;
    } else if (!delivery.slices.empty() && delivery.slices.back().end == slice.begin) {
      delivery.slices.back().end = slice.end;
    } else {
      delivery.slices.push_back(slice);
    }
  }
}

EventBatch::Delivery& EventBatch::DeliveryTo(Watcher* watcher, int64_t revision) {
  if (watcher->delivery == Watcher::kNoDelivery) {
    watcher->delivery = deliveries_.size();
    Delivery& delivery = deliveries_.emplace_back();
    delivery.watcher = watcher;
    delivery.blocked = !watcher->stream->Writable();
    delivery.first_revision = revision;
  }
  return deliveries_[watcher->delivery];
}

bool EventBatch::IsFull() const {
  return revisions_ >= options_->catch_up_revisions_max ||
         bytes() >= options_->catch_up_bytes_max || work_ >= options_->step_work_max;
}

void EventBatch::BeginRevision() {
  bytes_before_revision_ = bytes();
  work_before_revision_ = work_;
}

bool EventBatch::IsRevisionTooLarge() const {
  return bytes() - bytes_before_revision_ > options_->catch_up_bytes_max ||
         work_ - work_before_revision_ > options_->step_work_max;
}

void EventBatch::DropRevision(int64_t revision) {
  for (Delivery& delivery : deliveries_) {
    if (delivery.last_revision == revision) delivery.size = delivery.before_last_revision;
  }
}

std::string_view EventBatch::Encoded(const Delivery& delivery) {
  const std::string_view all = encoded_[delivery.watcher->prev_kv];
  if (delivery.slices.size() == 1) return all.substr(delivery.slices[0].begin, delivery.size.bytes);
  joined_.clear();
  for (const Slice& slice : delivery.slices) {
    joined_.append(all.substr(slice.begin, slice.end - slice.begin));
  }
  joined_.resize(delivery.size.bytes);  // without a dropped revision
  return joined_;
}

void EventBatch::Clear() {
  constexpr size_t kKeptBytesMax = 2 << 20;
  for (const Delivery& delivery : deliveries_) delivery.watcher->delivery = Watcher::kNoDelivery;
  deliveries_.clear();
  for (std::string* buffer : {&encoded_[0], &encoded_[1], &joined_}) {
    buffer->clear();
    if (buffer->capacity() > kKeptBytesMax) buffer->shrink_to_fit();
  }
  revisions_ = 0;
  work_ = 0;
  BeginRevision();
}

}  // namespace conclave::kv
