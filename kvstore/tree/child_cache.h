// The names of the children of recently listed nodes. Locks and queues create and delete children
// all the time, and a scan of the engine would step over every deleted one until LevelDB compacts.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "kvstore/tree/layout.h"

namespace conclave::kv::tree {

class ChildCache {
 public:
  using Names = absl::btree_set<std::string, std::less<>>;

  // A list that grows longer is dropped.
  static constexpr size_t kNamesMax = 8192;

  // The whole cache is emptied when it grows beyond `bytes_max`.
  explicit ChildCache(size_t bytes_max = 8 << 20) : bytes_max_(bytes_max) {}

  // Returns the names under a ChildrenPrefix, or null. The result is good until the next change.
  const Names* Find(std::string_view prefix) const;
  // Stores all current names under a prefix that is not cached.
  void Put(std::string prefix, Names names);

  void OnCreated(const ChildKey& child);
  void OnDeleted(const ChildKey& child);
  void Clear();

 private:
  static size_t BytesOf(std::string_view prefix, const Names& names);

  const size_t bytes_max_;
  absl::btree_map<std::string, Names, std::less<>> lists_;
  size_t bytes_ = 0;
};

}  // namespace conclave::kv::tree
