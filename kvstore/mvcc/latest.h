// The keys as they are now: what the engine holds, with the changes of the drain under way on top.
// Knows nothing of revisions: reads of the past are past.h's. Part of KeySpace; apply lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/drain.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/record_cache.h"

namespace conclave::kv {

// Gets a key and its record, both good until it returns; false ends the scan.
using VisitRecord = absl::FunctionRef<bool(std::string_view key, const RecordView& record)>;

// Return a row of the engine in the form that `values` allows.
inline std::string_view RowAt(const Iterator& it, Values values) {
  return values == Values::kRead ? it.value() : it.value_or_pointer();
}
inline std::optional<std::string> RowOf(const EngineReader& engine, std::string_view key,
                                        Values values) {
  return values == Values::kRead ? engine.Get(key) : engine.GetValueOrPointer(key);
}

class Latest {
 public:
  // Without a cache if that is null.
  Latest(const EngineReader* engine, const Drain* drain, RecordCache* cache)
      : engine_(engine), drain_(drain), cache_(cache) {}

  // The key's encoded record (ReadRecord), or nothing; good until the next call, or change.
  std::optional<std::string_view> Get(std::string_view key, Values values) const;
  // As Get, for one that comes before the engine is next written.
  void LookUp(std::string_view key, Values values) const { Get(key, values); }
  // The engine was written: what was absent may be there.
  void OnWritten() { ForgetAbsent(); }

  // Visits the live keys of the span, ascending.
  void Scan(const KeySpan& span, Values values, VisitRecord visit) const;
  // Descending. Only while nothing is pending in the drain.
  void ScanBackward(const KeySpan& span, Values values, VisitRecord visit) const;

 private:
  // What the drain or the cache says of the key; false if nothing.
  bool Find(std::string_view key, std::optional<std::string_view>& record) const;
  std::optional<std::string_view> Fetch(std::string_view key, Values values) const;
  void NoteAbsent(std::string_view key) const;
  void ForgetAbsent() const;

  const EngineReader* const engine_;
  const Drain* const drain_;
  RecordCache* const cache_;
  // Recent keys that the engine did not have. A transaction looks up all its keys twice.
  mutable absl::flat_hash_set<std::string> absent_;
  mutable size_t absent_bytes_ = 0;
  mutable std::optional<std::string> fetched_;  // from the engine, by the last Fetch
};

}  // namespace conclave::kv
