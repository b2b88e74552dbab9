#include "kvstore/watch/event_source.h"

#include <algorithm>

#include "base/probe.h"
#include "kvstore/watch/event_encoding.h"
#include "kvstore/watch/work.h"

namespace conclave::kv {
namespace {

// A view keeps write buffers in memory and deleted data on disk.
constexpr size_t kPinsMax = 4;
constexpr Duration kPinLifetime = Seconds(30);
constexpr Duration kPinCheckInterval = Milliseconds(500);

}  // namespace

void EventSource::Attach(const History* history) {
  history_ = history;
  compacted_ = history->compact_revision();
  pins_.clear();
}

bool EventSource::Scan(Revision from, HistoryView::Visit visit) const {
  for (; recent_.Holds(from.main); from = {from.main + 1, 0}) {
    SIM_REACHED("watch.caught_up_from_recent");
    const std::vector<Event>& events = recent_.At(from.main).events;
    for (auto i = static_cast<size_t>(from.sub); i < events.size(); ++i) {
      const EventView event = ViewOf(events[i]);
      if (!visit(event, [&] { return event; })) return false;
    }
  }
  bool more = true;
  while (more && from.main <= history_->revision()) {
    SIM_REACHED("watch.caught_up_from_history");
    const Pin* const pin = PinOf(from.main);
    const int64_t last = pin != nullptr ? pin->last : history_->revision();
    const auto visit_until_last = [&](const EventView& event, HistoryView::Load load) {
      if (event.record.mod.main > last) return false;
      more = visit(event, load);
      return more;
    };
    if (pin != nullptr) {
      pin->view->Scan(from, visit_until_last);
    } else {
      new_view_()->Scan(from, visit_until_last);
    }
    from = {last + 1, 0};
  }
  return more;
}

std::optional<std::vector<Event>> EventSource::Search(const KeyRange& range, int64_t from,
                                                      SearchLimits& limits) const {
  if (from <= history_->compact_revision()) return std::nullopt;
  const KeySpan span = {.begin = range.begin,
                        .end = range.end,
                        .single = range.single_key,
                        .unbounded = !range.single_key && range.end.empty()};
  return new_view_()->Search(span, from, limits);
}

size_t EventSource::Encode(const EventView& event, bool with_previous, std::string& out) const {
  const bool looks_up = with_previous && event.previous.main != 0;
  const std::optional<Record> previous = looks_up ? PreviousRecord(event) : std::nullopt;
  if (looks_up && !previous) SIM_REACHED("watch.previous_record_compacted");
  const size_t before = out.size();
  AppendEncodedEvent(event, previous ? &*previous : nullptr, out);
  return 1 + (looks_up ? kLookupWork : 0) + (out.size() - before) / kBytesPerWork;
}

std::optional<Record> EventSource::PreviousRecord(const EventView& event) const {
  const int64_t revision = event.record.mod.main;
  if (const Pin* pin = PinOf(revision)) return pin->view->PreviousRecord(event);
  if (event.previous.main == revision) return new_view_()->PreviousRecord(event);
  return history_->RecordAt(event.key, event.previous);
}

const EventSource::Pin* EventSource::PinOf(int64_t revision) const {
  for (const Pin& pin : pins_) {
    if (revision <= pin.last) return &pin;
  }
  return nullptr;
}

void EventSource::Compacted(int64_t revision, int64_t needed) {
  const int64_t before = std::exchange(compacted_, revision);
  if (needed > revision) return pins_.clear();
  SIM_REACHED("watch.compacted_revisions_pinned");
  if (pins_.size() == kPinsMax) pins_.pop_front();
  pins_.push_back({.first = before, .last = revision, .view = new_view_()});
  next_release_ = Instant::min();
}

void EventSource::ReleasePins(Instant now, int64_t needed) {
  for (Pin& pin : pins_) pin.expiry = std::min(pin.expiry, now + kPinLifetime);
  while (!pins_.empty() && (pins_.front().last < needed || pins_.front().expiry <= now)) {
    pins_.pop_front();
  }
  next_release_ = now + kPinCheckInterval;
}

}  // namespace conclave::kv
