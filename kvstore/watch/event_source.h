// Reads events for the hub: from the ring of recent events, from the store, or from a pinned view
// that keeps compacted revisions readable for a short time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "kvstore/mvcc/history.h"
#include "kvstore/mvcc/history_view.h"
#include "kvstore/watch/key_range.h"
#include "kvstore/watch/recent_events.h"
#include "kvstore/watch/watch_hub.h"

namespace conclave::kv {

class EventSource {
 public:
  EventSource(const History* history, WatchHub::NewView new_view, size_t recent_bytes_max)
      : history_(history), new_view_(std::move(new_view)), recent_(recent_bytes_max) {}

  const History& history() const { return *history_; }
  RecentEvents& recent() { return recent_; }
  const RecentEvents& recent() const { return recent_; }
  // Continues with `history`, and releases all views.
  void Attach(const History* history);

  // Visits the events from `from` on. Returns false if `visit` did.
  bool Scan(Revision from, HistoryView::Visit visit) const;
  // Works like HistoryView::Search, but also returns nothing if `from` is compacted.
  std::optional<std::vector<Event>> Search(const KeyRange& range, int64_t from,
                                           SearchLimits& limits) const;
  // Appends the encoded event, which must have its value. Returns the work done (work.h).
  size_t Encode(const EventView& event, bool with_previous, std::string& out) const;

  // Returns the oldest revision that can be scanned. Only later ones are certain to have their
  // previous values.
  int64_t oldest() const { return pins_.empty() ? compacted_ : pins_.front().first; }
  // Records a compaction that has not removed anything yet. Pins the compacted revisions if
  // `needed`, the oldest revision to keep, is among them.
  void Compacted(int64_t revision, int64_t needed);
  // Releases the views that have expired or that end before `needed`.
  void ReleasePins(Instant now, int64_t needed);
  void ReleaseAllPins() { pins_.clear(); }
  // Returns when to call ReleasePins.
  Instant next_release() const { return pins_.empty() ? kNever : next_release_; }

 private:
  struct Pin {
    int64_t first = 0;
    int64_t last = 0;
    std::unique_ptr<HistoryView> view;
    Instant expiry = kNever;  // set by the first ReleasePins
  };

  const Pin* PinOf(int64_t revision) const;
  std::optional<Record> PreviousRecord(const EventView& event) const;

  const History* history_;
  const WatchHub::NewView new_view_;
  RecentEvents recent_;
  int64_t compacted_ = -1;
  std::deque<Pin> pins_;  // consecutive, up to compacted_
  Instant next_release_ = kNever;
};

}  // namespace conclave::kv
