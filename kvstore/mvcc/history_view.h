// A frozen view of the event history, from which watchers catch up. It can be read by revision or
// by key, and every call does a bounded amount of work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {

// The remaining allowance of a search by key.
struct SearchLimits {
  int64_t rows = 0;    // latest records and history pointers to examine
  int64_t events = 0;  // events to read
  int64_t bytes = 0;   // of their keys, values and previous values
};

class HistoryView {
 public:
  // Receives an event whose value may be omitted. `load` returns it with its value.
  using Load = absl::FunctionRef<EventView()>;
  using Visit = absl::FunctionRef<bool(const EventView& event, Load load)>;

  virtual ~HistoryView() = default;

  // Visits the events from `from` on, in order, until `visit` returns false.
  virtual void Scan(Revision from, Visit visit) const = 0;
  // Returns all events of `span` from revision `from` on, in order, and reads none of other keys.
  // Deducts its work from `limits`, and returns nothing if one is exceeded. `from` must be above
  // the compacted revision.
  virtual std::optional<std::vector<Event>> Search(const KeySpan& span, int64_t from,
                                                   SearchLimits& limits) const = 0;
  // Returns the record that the event's key had before the event's whole revision. Returns nothing
  // if the event created the key, or if a compaction has removed the record.
  virtual std::optional<Record> PreviousRecord(const EventView& event) const = 0;
};

// Returns a view of the history that `engine` holds now. The engine must outlive it.
std::unique_ptr<HistoryView> NewHistoryView(const Engine& engine);

}  // namespace conclave::kv
