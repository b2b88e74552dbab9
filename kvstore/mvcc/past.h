// The keys as they were: reads at a revision, and the history of revisions itself. Sees what the
// engine holds, so the drain that made a revision must be written before the revision is read. What
// compaction has removed is the caller's to know. Part of KeySpace; apply lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {

// Whether an event has a pointer, which says where the key's state before it is. To read a key as
// it was, history is followed back from the oldest pointer after that, or from the latest record:
// over fewer events than this.
constexpr int64_t kVersionsPerPointer = 8;
inline bool HasPointer(const EventView& event) {
  return event.is_delete || event.record.version % kVersionsPerPointer == 0;
}
// A pointer's value.
void SetPointer(Revision before, std::string& out);
Revision ReadPointer(std::string_view value, std::string_view key);

class Past {
 public:
  explicit Past(const EngineReader* engine) : engine_(engine) {}

  // Visits the keys of the span that were live at `revision`, ascending, with their records of
  // then.
  void Scan(const KeySpan& span, int64_t revision, Values values, VisitRecord visit) const;

  // Returns how many keys of the span were live at `revision`, or nothing if more than `keys_max`
  // live and deleted keys have to be examined.
  std::optional<int64_t> Count(const KeySpan& span, int64_t revision, size_t keys_max) const;
  // Returns true if more than `keys` keys of the span have pointers, as all deleted keys do.
  bool HasMorePointedKeys(const KeySpan& span, size_t keys) const;

  // Visits the events from `from` on, in order, until `visit` returns false.
  using VisitEvent = absl::FunctionRef<bool(const EventView& event)>;
  void ScanEvents(Revision from, Values values, VisitEvent visit) const;

  // Which change made the record that the key had at `revision`; nothing if it was not there.
  std::optional<Revision> ChangeBehind(std::string_view key, int64_t revision) const;

  // By how many keys the span has grown after `revision`; nullopt if more than `events_max` events
  // have to be looked at.
  std::optional<int64_t> GrowthSince(const KeySpan& span, int64_t revision,
                                     size_t events_max) const;

  // See History.
  std::vector<SharedRevisionEvents> ReadEvents(int64_t from, size_t revisions_max,
                                               size_t bytes_max) const;
  std::optional<Record> RecordAt(std::string_view key, Revision revision) const;

 private:
  const EngineReader* const engine_;
};

// Deletes the events of later revisions: a crash in a flush can leave some (decision 0013). Before
// anything is read.
void DropEventsAfter(int64_t revision, Engine& engine);

}  // namespace conclave::kv
