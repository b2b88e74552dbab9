// The hub measures its work in units of one scanned event, about a quarter of a microsecond, and
// ends each step at WatchOptions::step_work_max.
#pragma once

#include <cstddef>

#include "kvstore/mvcc/record.h"

namespace conclave::kv {

inline constexpr size_t kLookupWork = 5;       // reading one record by its revision
inline constexpr size_t kWatcherWork = 8;      // moving one watcher between sets
inline constexpr size_t kViewWork = 64;        // opening a view and its iterators
inline constexpr size_t kBytesPerWork = 1024;  // read, encoded or sent
inline constexpr size_t kMatchesPerWork = 64;  // pairs of an event and a watcher

// Returns the work of passing over an event.
inline size_t ScanWork(const EventView& event) {
  return 1 + (event.key.size() + event.record.value.size()) / kBytesPerWork;
}

}  // namespace conclave::kv
