// Makes a store of ours out of a snapshot of etcd's, or of ours in the same form
// (docs/internals/etcd/etcd-v3-snapshot-file.md sections 4, 5 and 7). Kept are keys with all their
// history and revisions, leases, users, roles and the ZooKeeper tree; members and alarms were the
// former cluster's. Blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_reader.h"
#include "kvstore/engine/engine_loader.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/revision_clock.h"
#include "kvstore/store.h"

namespace conclave::kv {

struct RestoreOptions {
  std::vector<etcdserverpb::Member> members;  // of the new cluster
  LogPosition position;                       // where its log begins
  int64_t bump_revision = 0;                  // as of StoreBuilder::Finish
  // If set, RevisionAfterRestore replaces `bump_revision`. The snapshot decides
  // `source_knows_slow_clock`.
  std::optional<RestoreClock> clock = {};
  size_t sort_bytes = 32 << 20;  // the memory for sorting the keys
  // Gets the part of the work that is done, if it is set.
  std::function<void(uint64_t done, uint64_t total)> progress = nullptr;
};

struct RestoredStore {
  int64_t revision = 0;
  int64_t keys = 0;  // that live
  uint64_t leases = 0;
  uint64_t users = 0;
  bool has_tree = false;           // ZooKeeper's
  std::vector<std::string> notes;  // of what was left behind, one line each
  std::string warning;             // as in RaisedRevision
};

// The highest revision that a store may begin with: from there on it can count for ever.
inline constexpr int64_t kRestoredRevisionMax = int64_t{1} << 62;

// Loads the store, finishes the loader and flushes its engine. After an error the engine is of no
// use: DataLoss, which says what is corrupt in the file; InvalidArgument if the revision would pass
// kRestoredRevisionMax; ResourceExhausted if the disk is full.
absl::StatusOr<RestoredStore> RestoreStore(BoltReader& reader, const RestoreOptions& options,
                                           EngineLoader& loader);
// Does the same for an empty engine, and sorts in memory.
inline absl::StatusOr<RestoredStore> RestoreStore(BoltReader& reader, const RestoreOptions& options,
                                                  Engine* engine) {
  BatchLoader loader(engine);
  return RestoreStore(reader, options, loader);
}

}  // namespace conclave::kv
