// Writes the live keys, leases, users and roles of a salvaged store as a snapshot file.
// The last step of salvage.h. Blocks.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/salvage_store.h"
#include "kvstore/backup/store_view.h"

namespace conclave::server {

// Reports and leaves out each key whose value is lost. A ZooKeeper node stays, with empty data, so
// that the tree remains valid. Returns the number of saved keys, or the disk's error.
absl::StatusOr<uint64_t> WriteSalvagedSnapshot(const kv::StoreView& view, uint64_t cluster_id,
                                               bool slow_clock, FileSystem& fs,
                                               const std::string& path,
                                               const kv::ReportLoss& report);

}  // namespace conclave::server
