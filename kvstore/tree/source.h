// Looks up nodes and sessions in the latest state of the keys, for one read or one log entry.
// It belongs to the thread that may use its Latest.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/mvcc/latest.h"
#include "kvstore/tree/records.h"

namespace conclave::kv::tree {

// A lookup that would have had to wait for the disk.
struct Miss {
  std::string key;
  Values values = Values::kRead;
};

class Source {
 public:
  // Unless `may_wait`, a key that is not in memory counts as absent and is added to misses(). The
  // caller must then discard its results.
  Source(const Latest* latest, bool may_wait) : latest_(latest), may_wait_(may_wait) {}

  // Returns nullopt for a missing node and for an invalid path.
  std::optional<NodeRecord> Node(std::string_view path);
  // Returns the data of a node whose path is valid. The result is good until the next lookup.
  std::string_view Data(std::string_view path, Values values = Values::kRead);
  std::optional<SessionRecord> Session(int64_t id);

  bool may_wait() const { return may_wait_; }
  const Latest& latest() const { return *latest_; }
  const std::vector<Miss>& misses() const { return misses_; }

 private:
  std::optional<RecordView> Get(const std::string& key, Values values);

  const Latest* latest_;
  bool may_wait_;
  std::vector<Miss> misses_;
};

}  // namespace conclave::kv::tree
