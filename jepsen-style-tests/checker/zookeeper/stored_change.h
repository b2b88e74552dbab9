// Translates between nodes and the keys that store them. The store's events show which nodes each
// revision changed, so the checker learns the order of all writes, including the unanswered ones.
// This is the only part of the checker that knows the keys. It does not decode their records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/zookeeper/model.h"

namespace conclave::checker::zk {

inline constexpr std::string_view kDataKeyPrefix = "zk";
inline constexpr std::string_view kRecordKeyPrefix = "zk.node";
inline constexpr std::string_view kSessionKeyPrefix = "zk.session/";

// The keys that one revision changed at or below a root, by path. nullopt is a deleted key.
struct Footprint {
  std::map<std::string, std::optional<int64_t>> records;  // with the lease
  std::map<std::string, std::optional<std::string>> data;

  bool empty() const { return records.empty() && data.empty(); }
  bool operator==(const Footprint&) const = default;
};

struct StoredChange {
  Footprint footprint;
  std::vector<std::string> deleted;  // the paths of deleted nodes, in the store's order
  // A session with many nodes ends in steps. Each step but the last rewrites the session's key.
  int64_t ended_session = 0;
  bool is_last_step = false;
};

// Returns the session that a key stands for, or 0 for any other key.
int64_t SessionOfKey(std::string_view key);
// Returns what the events of one revision did at or below `root`, and to sessions.
StoredChange StoredChangeOf(const std::vector<KvEvent>& events, const std::string& root);
// Returns the footprint that an effect must have, if it follows the state `zxid` of the model.
Footprint FootprintOf(const Effect& effect, const Model& model, int64_t zxid);
// Returns one line for an explanation.
std::string ToString(const Footprint& footprint);

}  // namespace conclave::checker::zk
