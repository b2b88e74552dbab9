// The store at one revision as the database that etcd would have: what a snapshot file holds before
// its digest (docs/internals/etcd/etcd-v3-snapshot-file.md). Made piece by piece out of the entries
// of a view, with keys, history that is not compacted, leases, users and roles; not with members
// and alarms, which are those of one cluster. Used by server/api/maintenance/snapshot_service.cc;
// its functions wait for the disk. One lane at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_writer.h"
#include "kvstore/backup/store_view.h"

namespace conclave::kv {

class BackupImage {
 public:
  // Looks through the leases, users and roles. The image names its cluster unless the ID is 0.
  explicit BackupImage(const StoreView& view, uint64_t cluster_id = 0);

  // Of the whole image, before anything of it is read. A multiple of 4096.
  uint64_t size() const { return pages_ * kBoltPageBytes; }

  // Reads about `bytes` more of the store, and returns what has been written since: maybe nothing,
  // for pages are written when they are full. Always in the view that it was made with. Internal if
  // the store holds more than it has counted; FailedPrecondition if a name in it is too long.
  // DataLoss if the store is corrupt. The image is unusable after an error.
  absl::StatusOr<std::string> Read(const StoreView& view, size_t bytes);
  // All of it has been returned.
  bool complete() const { return writer_.complete(); }

 private:
  // Adds what the next entries of the engine become, about so many bytes or as many as there are of
  // the part; returns how many.
  absl::StatusOr<size_t> ReadEntries(const EngineReader& engine, size_t bytes);
  void AddSettings(const StoreView& view);

  const uint64_t cluster_id_;
  const uint64_t pages_;
  BoltWriter writer_;
  size_t part_ = 0;       // of the engine's entries that is being read
  std::string next_key_;  // in the engine; empty: that part has not begun
  bool settings_added_ = false;
  // Buffers.
  std::string key_;
  std::string value_;
};

}  // namespace conclave::kv
