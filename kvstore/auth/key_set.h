// The keys that a user may read, or write: what several grants come to. For AuthStore. Plain value,
// any lane.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

class KeySet {
 public:
  // Adds the keys that a grant names by its key and range_end (etcd-v3-security.md section 4).
  void Add(std::string_view key, std::string_view range_end);

  // Whether all of these keys are in the set, also if it took several grants that touch each other.
  // A range without keys, for it ends where it begins or before, is judged by its first one, as in
  // etcd.
  bool Covers(const KeySpan& span) const;
  // Returns the least key at or after `key` that is not in the set, or nullopt if there is none.
  std::optional<std::string_view> FirstMissingFrom(std::string_view key) const;

 private:
  struct Interval {
    std::string begin;
    std::string end;  // exclusive, if not unbounded
    bool unbounded = false;

    bool Reaches(std::string_view key) const { return unbounded || end >= key; }
  };

  std::vector<Interval> intervals_;  // in order; no two touch each other
};

}  // namespace conclave::kv
