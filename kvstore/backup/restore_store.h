// Makes a store of ours out of a snapshot of etcd's, or of ours in the same form
// (docs/internals/etcd/etcd-v3-snapshot-file.md sections 4, 5 and 7). Kept are keys with all their
// history and revisions, leases, users, roles and the ZooKeeper tree; members and alarms were the
// former cluster's. Blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_reader.h"
#include "kvstore/engine/engine.h"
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

// `engine` is empty, and good for nothing after an error: DataLoss, which says what is damaged in
// the file; InvalidArgument if the revision would pass kRestoredRevisionMax; ResourceExhausted if
// the disk is full. Not durable before the engine's flush.
absl::StatusOr<RestoredStore> RestoreStore(BoltReader& reader, const RestoreOptions& options,
                                           Engine* engine);

}  // namespace conclave::kv
