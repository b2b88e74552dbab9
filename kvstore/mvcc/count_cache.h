// Recent counts of ranges at older revisions. Such a count never changes, and the pages of a list
// differ only in their first key, so each page derives its count from the previous one. Holds a
// fixed number of counts. Thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

class CountCache {
 public:
  struct Count {
    std::string begin;
    int64_t keys = 0;
  };

  // Returns a count at `revision` of a range with the same end as `span`: the last that begins at
  // or before `span`, or else the first.
  std::optional<Count> Nearest(const KeySpan& span, int64_t revision) const;
  // Records a count, and evicts the oldest if the cache is full.
  void Add(const KeySpan& span, int64_t revision, int64_t keys);

 private:
  struct Entry {
    int64_t revision = 0;
    std::string end;  // empty if unbounded
    Count count;
  };

  mutable std::mutex mutex_;
  std::deque<Entry> entries_;
};

}  // namespace conclave::kv
