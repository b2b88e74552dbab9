// The keys from "zk." to "zk0", which are read-only in a cluster that has the ZooKeeper tree
// (kvstore/tree/layout.h). Commands that copy keys leave them out. Calls block, and wait while the
// cluster is unavailable. `name` and `check` are those of Patience.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/ctl/mirror/patience.h"

namespace conclave::ctl {

inline constexpr char kTreeBegin[] = "zk.";
inline constexpr char kTreeEnd[] = "zk0";
// The first key that a cluster writes when it enables the tree.
inline constexpr char kTreeMarkerKey[] = "zk.format";

inline bool IsInTreeRange(std::string_view key) { return key >= kTreeBegin && key < kTreeEnd; }
// Returns true if this key and value mark a tree.
inline bool IsTreeMarker(std::string_view key, std::string_view value) {
  return key == kTreeMarkerKey && value.starts_with("conclave-zookeeper-tree-");
}

// Returns true if the cluster has the tree, and false if the user may not read its marker.
bool HasTree(const Client& store, const std::string& name, const std::function<void()>& check = {});

// Removes the leases of the cluster's ZooKeeper sessions from `leases`. Makes one attempt.
absl::Status RemoveSessions(const Client& store, Patience& patience,
                            std::vector<std::int64_t>& leases);

// Prints that the range is left out because the cluster `name` has the tree.
void WarnOfTree(std::string_view name);

}  // namespace conclave::ctl
