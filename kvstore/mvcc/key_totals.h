// How many live keys a range has, and how many bytes they take up in an answer, without reading the
// range: the keys are parted into buckets of a few hundred neighbours, and the totals of each are
// kept. Those of a range are whole buckets plus a scan of at most two at the edges. They are stored
// with the changes that make them; in memory they take some hundred bytes for each few hundred
// keys. Part of KeySpace; apply lane.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

struct Totals {
  int64_t keys = 0;
  int64_t bytes = 0;  // as elements of RangeResponse.kvs (ListedBytes)

  Totals& operator+=(const Totals& other) {
    keys += other.keys;
    bytes += other.bytes;
    return *this;
  }
  friend bool operator==(const Totals&, const Totals&) = default;
};

// Puts the row of the bucket that begins at `start`.
void PutTotals(WriteBatch& batch, std::string_view start, const Totals& totals);
// Returns the totals in the row of a bucket, or nothing if it is malformed.
std::optional<Totals> ParseTotals(std::string_view row);

class KeyTotals {
 public:
  // Above the first a bucket is split into halves of the second; below the third it joins a
  // neighbour, if both fit a half.
  static constexpr int64_t kSplitAbove = 512;
  static constexpr int64_t kSplitInto = 256;
  static constexpr int64_t kMergeBelow = 64;

  KeyTotals() = default;
  // It holds iterators into its own map, so it cannot be copied.
  KeyTotals(KeyTotals&&) = default;
  KeyTotals& operator=(KeyTotals&&) = default;

  // Reads what the engine holds. DataLoss if it is no totals.
  absl::Status Load(const Engine& engine);

  // A key came to be or ceased to be, with so many bytes, or takes up so many more.
  void Add(std::string_view key, int64_t bytes) { Change(key, {1, bytes}); }
  void Remove(std::string_view key, int64_t bytes) { Change(key, {-1, -bytes}); }
  void Grow(std::string_view key, int64_t bytes) {
    if (bytes != 0) Change(key, {0, bytes});
  }

  // All there are.
  int64_t keys() const { return keys_; }

  // A span, which is not single, in what is known of it and what has to be read: the parts of
  // buckets at its edges, two at most. Good for ever, of the state as it was.
  struct Parts {
    struct Edge {
      explicit Edge(const KeySpan& span)
          : begin(span.begin), end(span.end), unbounded(span.unbounded) {}
      KeySpan span() const { return {begin, end, false, unbounded}; }

      std::string begin;
      std::string end;
      bool unbounded;
    };

    Totals known;
    std::vector<Edge> edges;
  };
  Parts PartsOf(const KeySpan& span) const;

  // Where the first keys of a span end, as far as that is known without reading: in one of a few
  // buckets, and which one depends on what the span has of its first.
  struct Cut {
    struct Bucket {
      std::string start;
      Totals before;  // of the span, but for `first`
    };
    std::optional<Parts::Edge> first;  // with which the span begins, if that is part of a bucket
    std::vector<Bucket> buckets;
  };
  // Of a span with more keys than that.
  Cut CutOf(const KeySpan& span, int64_t keys) const;
  // How many keys the span has, without reading any: of the buckets at its edges, half. No more
  // than `enough` and a bucket are counted.
  int64_t About(const KeySpan& span, int64_t enough) const;
  // A key some `bytes` past this one, at which a reader may begin; nothing if there are none so
  // far.
  std::optional<std::string_view> Past(std::string_view key, int64_t bytes) const;

  // Puts the totals changed since the last call into the batch that holds the keys' own changes.
  void WriteChanged(WriteBatch& batch);

  // Visits the keys of a span in order; what it sees must be what the changes were told.
  using Visit = absl::FunctionRef<void(std::string_view key, int64_t bytes)>;
  using VisitKeys = absl::FunctionRef<void(const KeySpan& span, Visit visit)>;
  bool needs_balance() const { return !unbalanced_.empty(); }
  // Splits and joins buckets that have become too big or small. All changes must have been written;
  // so must `batch` be next.
  void Balance(VisitKeys keys, WriteBatch& batch);

 private:
  struct Bucket {
    Totals totals;
    bool changed = false;     // since the last WriteChanged
    bool unbalanced = false;  // listed in unbalanced_
  };
  // By the smallest key that belongs to it; the first one's is the empty key.
  using Buckets = std::map<std::string, Bucket, std::less<>>;

  // The first bytes of a key, padded with zeros, as numbers that are ordered as the keys are.
  using Head = std::array<uint64_t, 3>;

  static Head HeadOf(std::string_view key);
  // Add a bucket unless it exists, and remove one other than the first.
  Bucket& Insert(std::string start);
  void Erase(Buckets::iterator bucket);
  // Returns the same bucket as Find, usually with a third of the cache misses.
  Buckets::iterator FindByHead(std::string_view key);
  void Change(std::string_view key, const Totals& by);
  // The bucket that `key` belongs to.
  template <typename Map>
  static auto Find(Map& buckets, std::string_view key);
  KeySpan SpanOf(Buckets::const_iterator bucket) const;
  void Split(Buckets::iterator bucket, VisitKeys keys, WriteBatch& batch);
  // Joins the bucket and a neighbour, if they fit; it is then the joint one.
  bool Join(Buckets::iterator& bucket, WriteBatch& batch);

  int64_t keys_ = 0;  // of all buckets
  Buckets buckets_ = {{"", {}}};
  // For each head of a start, the last bucket that has it.
  absl::btree_map<Head, Buckets::iterator> by_head_ = {{Head{}, buckets_.begin()}};
  std::vector<Buckets::iterator> changed_;
  std::vector<std::string> unbalanced_;  // starts
};

}  // namespace conclave::kv
