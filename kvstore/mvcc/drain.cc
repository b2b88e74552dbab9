#include "kvstore/mvcc/drain.h"

#include <algorithm>
#include <array>

#include "base/seeded_bug.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/value_layout.h"

namespace conclave::kv {

namespace {

// A large record is cached as a value pointer, which is all that its next overwrite needs. The
// first read that needs the value replaces the pointer.
std::optional<std::string_view> Cached(std::string_view record, std::string& pointer) {
  if (record.size() <= kSeparatedBytesMin) return record;
  const size_t value_bytes = ReadRecord(record, {}).value.size();
  SetValuePointer(record, record.size() - value_bytes, pointer);
  return pointer;
}

}  // namespace

Drain::Change Drain::At(Number change) const {
  const WriteBatch::Operation operation = batch_.At(changes_[change]);
  const std::string_view key = operation.key.substr(1);
  if (operation.is_delete) return {key, std::nullopt};
  return {key, operation.value};
}

std::optional<Drain::Change> Drain::At(InOrder::const_iterator it) const {
  return it == in_order_.end() ? std::nullopt : std::optional(At(*it));
}

const Drain::InOrder& Drain::in_order() const {
  if (in_order_.empty()) {
    for (Number change = 0; change < changes_.size(); ++change) in_order_.insert(change);
  }
  return in_order_;
}

std::optional<Drain::Change> Drain::FirstFrom(std::string_view key) const {
  return At(in_order().lower_bound(key));
}

std::optional<Drain::Change> Drain::FirstPast(std::string_view key) const {
  return At(in_order().upper_bound(key));
}

void Drain::OnChanged(size_t place) {
  const auto change = static_cast<Number>(changes_.size());
  changes_.push_back(place);
  const auto [it, is_new] = by_key_.insert(change);
  if (is_new) {
    if (!in_order_.empty() && !SEEDED_BUG(kChangeOutOfOrder)) in_order_.insert(change);
  } else {
    changes_.pop_back();
    changes_[*it] = place;
  }
}

void Drain::WriteOut(Engine& engine, RecordCache& cache) {
  engine.Write(batch_);
  std::array<std::string_view, RecordCache::kPrefetchMax> keys;
  std::string pointer;
  for (Number first = 0; first < changes_.size(); first += keys.size()) {
    const size_t count = std::min(keys.size(), changes_.size() - first);
    for (size_t i = 0; i < count; ++i) keys[i] = batch_.KeyAt(changes_[first + i]).substr(1);
    cache.Prefetch({keys.data(), count});
    for (size_t i = 0; i < count; ++i) {
      const Change change = At(first + i);
      if (SEEDED_BUG(kCacheMissesDelete) && !change.record) continue;
      cache.Put(change.key, change.record ? Cached(*change.record, pointer) : change.record);
    }
  }
  // The next drain is about as large, but one huge command must not pin its memory for good.
  constexpr size_t kKeptMax = 16 << 10;
  in_order_.clear();
  by_key_.clear();
  by_key_.reserve(std::min(changes_.size(), kKeptMax));
  if (changes_.capacity() > kKeptMax) changes_ = std::vector<size_t>();
  changes_.clear();
  batch_.Clear();
}

}  // namespace conclave::kv
