#include "kvstore/mvcc/key_totals.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <memory>

#include "base/check.h"
#include "base/coding.h"
#include "kvstore/engine/corrupt_entry.h"

namespace conclave::kv {
namespace {

// Whether the bucket that starts there does so within the span. No key is empty: a span from the
// least key there can be has the first bucket whole.
bool BeginsInside(std::string_view start, const KeySpan& span) {
  constexpr std::string_view kLeastKey("\0", 1);
  return start >= span.begin || span.begin == kLeastKey;
}

// Whether the bucket ends with the span or before it.
bool EndsInside(const KeySpan& bucket, const KeySpan& span) {
  return span.unbounded || (!bucket.unbounded && bucket.end <= span.end);
}

std::string BucketKey(std::string_view start) {
  std::string key(1, kCountPrefix);
  return key.append(start);
}

}  // namespace

void PutTotals(WriteBatch& batch, std::string_view start, const Totals& totals) {
  std::string value;
  PutVarint(value, static_cast<uint64_t>(totals.keys));
  PutVarint(value, static_cast<uint64_t>(totals.bytes));
  batch.Put(BucketKey(start), value);
}

std::optional<Totals> ParseTotals(std::string_view row) {
  ByteReader in(row);
  Totals totals;
  totals.keys = static_cast<int64_t>(in.Varint());
  totals.bytes = static_cast<int64_t>(in.Varint());
  if (!in.finished() || totals.keys < 0 || totals.bytes < 0) return std::nullopt;
  return totals;
}

template <typename Map>
auto KeyTotals::Find(Map& buckets, std::string_view key) {
  return std::prev(buckets.upper_bound(key));
}

KeyTotals::Head KeyTotals::HeadOf(std::string_view key) {
  static_assert(std::endian::native == std::endian::little);
  std::array<char, sizeof(Head)> bytes{};
  key.copy(bytes.data(), bytes.size());
  auto head = std::bit_cast<Head>(bytes);
  for (uint64_t& part : head) part = __builtin_bswap64(part);
  return head;
}

KeyTotals::Bucket& KeyTotals::Insert(std::string start) {
  const auto bucket = buckets_.try_emplace(std::move(start)).first;
  const Head head = HeadOf(bucket->first);
  const auto next = std::next(bucket);
  if (next == buckets_.end() || HeadOf(next->first) != head) by_head_[head] = bucket;
  return bucket->second;
}

void KeyTotals::Erase(Buckets::iterator bucket) {
  const auto indexed = by_head_.find(HeadOf(bucket->first));
  if (indexed->second == bucket) {
    indexed->second = std::prev(bucket);
    if (HeadOf(indexed->second->first) != indexed->first) by_head_.erase(indexed);
  }
  buckets_.erase(bucket);
}

KeyTotals::Buckets::iterator KeyTotals::FindByHead(std::string_view key) {
  const Head head = HeadOf(key);
  const auto& [found_head, bucket] = *std::prev(by_head_.upper_bound(head));
  return found_head != head ? bucket : Find(buckets_, key);
}

absl::Status KeyTotals::Load(const Engine& engine) {
  // No store holds more, and sums up to this leave room for later changes.
  constexpr int64_t kSumMax = INT64_MAX / 4;
  Totals sum;
  const std::string_view prefix(&kCountPrefix, 1);
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    const std::optional<Totals> totals = ParseTotals(it->value());
    if (!totals || totals->keys > kSumMax - sum.keys || totals->bytes > kSumMax - sum.bytes) {
      return CorruptEntry("totals of the keys from", it->key().substr(1),
                          "a number of keys and their bytes");
    }
    Insert(std::string(it->key().substr(1))).totals = *totals;
    sum += *totals;
  }
  keys_ += sum.keys;
  return absl::OkStatus();
}

void KeyTotals::Change(std::string_view key, const Totals& by) {
  const auto bucket = FindByHead(key);
  Totals& totals = bucket->second.totals;
  // Only a key that was never counted makes them negative. They then stay wrong, for KeyCheck.
  const bool negative = totals.keys + by.keys < 0 || totals.bytes + by.bytes < 0;
  const Totals change = negative ? Totals{.keys = 1} : by;
  totals += change;
  keys_ += change.keys;
  if (!bucket->second.changed) changed_.push_back(bucket);
  bucket->second.changed = true;
}

KeySpan KeyTotals::SpanOf(Buckets::const_iterator bucket) const {
  const auto next = std::next(bucket);
  if (next == buckets_.end()) return KeySpan::From(bucket->first);
  return {bucket->first, next->first};
}

KeyTotals::Parts KeyTotals::PartsOf(const KeySpan& span) const {
  CHECK(!span.single);
  Parts parts;
  for (auto it = Find(buckets_, span.begin); it != buckets_.end() && !span.IsPast(it->first);
       ++it) {
    const KeySpan bucket = SpanOf(it);
    const bool begins_inside = BeginsInside(bucket.begin, span);
    const bool ends_inside = EndsInside(bucket, span);
    if (begins_inside && ends_inside) {
      parts.known += it->second.totals;
      continue;
    }
    KeySpan part = ends_inside ? bucket : span;
    part.begin = std::max(bucket.begin, span.begin);
    parts.edges.emplace_back(part);
  }
  return parts;
}

KeyTotals::Cut KeyTotals::CutOf(const KeySpan& span, int64_t keys) const {
  Cut cut;
  auto it = Find(buckets_, span.begin);
  int64_t first_keys = 0;  // at most
  if (!BeginsInside(it->first, span)) {
    KeySpan first = SpanOf(it);
    first.begin = span.begin;
    cut.first.emplace(first);
    first_keys = it->second.totals.keys;
    ++it;
  }
  Totals before;
  for (; it != buckets_.end() && !span.IsPast(it->first) && before.keys <= keys; ++it) {
    const Totals& totals = it->second.totals;
    if (before.keys + totals.keys + first_keys >= keys) cut.buckets.push_back({it->first, before});
    before += totals;
  }
  return cut;
}

int64_t KeyTotals::About(const KeySpan& span, int64_t enough) const {
  if (span.single) return 1;
  int64_t count = 0;
  auto it = Find(buckets_, span.begin);
  for (; it != buckets_.end() && !span.IsPast(it->first) && count < enough; ++it) {
    const bool whole = BeginsInside(it->first, span) && EndsInside(SpanOf(it), span);
    count += whole ? it->second.totals.keys : it->second.totals.keys / 2;
  }
  return count;
}

std::optional<std::string_view> KeyTotals::Past(std::string_view key, int64_t bytes) const {
  auto it = std::next(Find(buckets_, key));
  for (; it != buckets_.end() && bytes > 0; ++it) bytes -= it->second.totals.bytes;
  if (it == buckets_.end()) return std::nullopt;
  return it->first;
}

void KeyTotals::WriteChanged(WriteBatch& batch) {
  for (const Buckets::iterator it : changed_) {
    auto& [start, bucket] = *it;
    bucket.changed = false;
    PutTotals(batch, start, bucket.totals);
    const bool small = bucket.totals.keys < kMergeBelow && buckets_.size() > 1;
    if (!bucket.unbalanced && (small || bucket.totals.keys > kSplitAbove)) {
      bucket.unbalanced = true;
      unbalanced_.push_back(start);
    }
  }
  changed_.clear();
}

void KeyTotals::Balance(VisitKeys keys, WriteBatch& batch) {
  CHECK(changed_.empty());
  for (const std::string& start : unbalanced_) {
    auto it = buckets_.find(start);
    if (it == buckets_.end()) continue;  // has joined another one
    it->second.unbalanced = false;
    if (it->second.totals.keys > kSplitAbove) {
      Split(it, keys, batch);
    } else {
      while (it->second.totals.keys < kMergeBelow && Join(it, batch)) {
      }
    }
  }
  unbalanced_.clear();
}

void KeyTotals::Split(Buckets::iterator bucket, VisitKeys keys, WriteBatch& batch) {
  // The end is fixed before new starts come in.
  const KeySpan span = SpanOf(bucket);
  std::vector<std::pair<std::string, Totals>> parts = {{bucket->first, {}}};
  keys(span, [&](std::string_view key, int64_t bytes) {
    if (parts.back().second.keys == kSplitInto) parts.emplace_back(key, Totals());
    parts.back().second += {1, bytes};
  });
  Totals seen;
  for (const auto& [start, totals] : parts) seen += totals;
  if (seen != bucket->second.totals) return;  // new totals would hide the corruption from KeyCheck
  for (auto& [start, totals] : parts) {
    PutTotals(batch, start, totals);
    Insert(std::move(start)).totals = totals;
  }
}

bool KeyTotals::Join(Buckets::iterator& bucket, WriteBatch& batch) {
  const auto fit = [](Buckets::iterator a, Buckets::iterator b) {
    return a->second.totals.keys + b->second.totals.keys <= kSplitInto;
  };
  auto from = std::next(bucket);
  if (from == buckets_.end() || !fit(bucket, from)) {
    if (bucket == buckets_.begin() || !fit(std::prev(bucket), bucket)) return false;
    from = bucket--;
  }
  bucket->second.totals += from->second.totals;
  PutTotals(batch, bucket->first, bucket->second.totals);
  batch.Delete(BucketKey(from->first));
  Erase(from);
  return true;
}

}  // namespace conclave::kv
