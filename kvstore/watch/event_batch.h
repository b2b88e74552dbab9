// The events of a few whole revisions, and the watchers that get them. An event is encoded at most
// twice, with and without its previous value. Each watcher only refers to those bytes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "kvstore/watch/event_source.h"
#include "kvstore/watch/watch_hub.h"
#include "kvstore/watch/watcher.h"

namespace conclave::kv {

class EventBatch {
 public:
  struct Slice {
    size_t begin = 0;
    size_t end = 0;
  };
  struct Size {
    size_t bytes = 0;
    size_t events = 0;
  };
  // One response to one watcher.
  struct Delivery {
    Watcher* watcher = nullptr;
    bool blocked = false;  // the stream was not writable, so nothing was encoded
    int64_t first_revision = 0;
    int64_t last_revision = 0;
    bool full = false;  // last_revision did not fit, and begins the next response
    Size size = {};
    Size before_last_revision = {};
    absl::InlinedVector<Slice, 1> slices = {};
  };

  EventBatch(const WatchOptions* options, const EventSource* source)
      : options_(options), source_(source) {}

  // Adds the event for those of `watchers` that want it. Their ranges must contain its key.
  void Add(const EventView& event, HistoryView::Load load, std::span<Watcher* const> watchers,
           bool catching_up);
  // Returns true if no further revision may be added.
  bool IsFull() const;
  // Starts the accounting of the next revision.
  void BeginRevision();
  // Returns true if the current revision alone exceeds the limits of a batch.
  bool IsRevisionTooLarge() const;
  // Removes the events of `revision`, which must be the current one.
  void DropRevision(int64_t revision);
  // Counts other work toward the limits (work.h).
  void AddWork(size_t work) { work_ += work; }
  size_t work() const { return work_; }

  const std::vector<Delivery>& deliveries() const { return deliveries_; }
  // Returns the delivery's events. They are valid until the next call.
  std::string_view Encoded(const Delivery& delivery);
  // Empties the batch. Its watchers must still exist.
  void Clear();

 private:
  Delivery& DeliveryTo(Watcher* watcher, int64_t revision);
  size_t bytes() const { return encoded_[0].size() + encoded_[1].size(); }

  const WatchOptions* const options_;
  const EventSource* const source_;
  std::array<std::string, 2> encoded_;  // by Watcher::prev_kv
  std::string joined_;
  std::vector<Delivery> deliveries_;
  size_t revisions_ = 0;  // with encoded events
  size_t work_ = 0;
  size_t bytes_before_revision_ = 0;
  size_t work_before_revision_ = 0;
};

}  // namespace conclave::kv
