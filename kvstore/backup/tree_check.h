// Checks that restored keys form a ZooKeeper tree (kvstore/tree/layout.h). Commands rely on the
// tree's invariants, and a snapshot may hold keys that etcd clients have copied or changed. Blocks.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/latest.h"

namespace conclave::kv {

// Returns true if the keys have the marker of a tree, of any format.
bool HasTreeMarker(const Latest& keys);

// Returns DataLoss that names the first broken invariant. `revision` is the store's. Takes constant
// memory, and a few lookups for each node.
absl::Status CheckTree(const Latest& keys, const Lessor& leases, int64_t revision);

}  // namespace conclave::kv
