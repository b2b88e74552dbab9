// The store's record of the history that its data belongs to (docs/internals/peer-protocol.md,
// "Histories"). Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "kvstore/command.h"
#include "kvstore/engine/engine.h"
#include "kvstore/proto/history.pb.h"

namespace conclave::kv {

// No hash covers this row, because earlier releases do not write it. A restored or recovered store
// has its predecessor's record, with another cluster ID, until its first leader replaces that.
inline constexpr std::string_view kClusterHistoryKey = "n/history";

// Returns the record, which is empty if the engine has none.
inline conclavepb::ClusterHistory ReadClusterHistory(const EngineReader& engine) {
  conclavepb::ClusterHistory history;
  if (!ParseNested(engine.Get(kClusterHistoryKey).value_or(""), kNestedMax, history)) return {};
  return history;
}

// Returns the encoded record for a backup of the cluster with this ID. Without a record of its own,
// the cluster ID stands for its history.
inline std::string HistoryForBackup(const std::string& record, uint64_t cluster_id) {
  conclavepb::ClusterHistory history;
  if (!ParseNested(record, kNestedMax, history) || history.cluster_id() != cluster_id)
    history.Clear();
  history.set_cluster_id(cluster_id);
  return history.SerializeAsString();
}

// Returns true if `history` names a predecessor with this history ID or cluster ID.
inline bool Replaces(const conclavepb::ClusterHistory& history, uint64_t id) {
  return std::ranges::count(history.replaces(), id) != 0;
}

}  // namespace conclave::kv
