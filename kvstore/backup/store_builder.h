// Builds a whole store in an empty engine out of what a backup says, change by change, in the
// layout and by the code that commands use. What comes of it depends on the changes alone: all
// members that take over the same backup have the same state. Blocks; one lane.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/auth/auth_store.h"
#include "kvstore/engine/engine.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/key_change.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/store.h"

namespace conclave::kv {

// How far the history of a backup was compacted.
struct BackupCompaction {
  int64_t revision = -1;  // nothing before it can be read; -1: never compacted
  int64_t removed =
      -1;  // to this revision it is carried out: as far as `revision`, or an earlier one
};

class StoreBuilder {
 public:
  // `position` is where the log of the new cluster begins.
  StoreBuilder(Engine* engine, LogPosition position);

  // First of all.
  void SetCompaction(const BackupCompaction& compaction);
  // Before the keys that hang on it. It starts with its full TTL.
  void AddLease(int64_t id, int64_t ttl_seconds);
  void AddAuth(const AuthBackup& auth);

  // Changes in the order of their revisions.
  void Put(Revision revision, const mvccpb::KeyValue& record);
  void Delete(Revision revision, std::string_view key);
  // The store had this revision, whatever changes are left of it.
  void Reach(int64_t revision) { keys_.revision = std::max(keys_.revision, revision); }

  // Records that a restore has raised the revision to this one (restored_revision.h).
  void MarkRestored(int64_t revision);
  // Records the encoded history of the source (cluster_history.h).
  void SetPredecessor(std::string_view history);

  // Enables the ZooKeeper tree if the keys hold one, and returns true if they do. After the last
  // change; `bump` as for Finish. With an error of CheckTree, the keys remain ordinary keys.
  absl::StatusOr<bool> EnableTree(int64_t bump);

  // Makes the store whole, of a cluster of these members. With `bump` its revision grows by so
  // much, and everything up to there counts as compacted. Not durable before the engine's flush.
  void Finish(const std::vector<etcdserverpb::Member>& members, int64_t bump);

  int64_t revision() const { return keys_.revision; }
  int64_t keys() const { return keys_.totals.keys(); }

 private:
  // Into the sum that members compare (chain.h): if one has taken over another backup, it shows.
  void Sum(uint64_t number, std::string_view bytes);
  // `change` has its key and what it makes of it; the rest is found out here.
  void Change(EventView change, const ReplacedRecord& replaced);
  ReplacedRecord Find(std::string_view key);
  void WriteOut();

  Engine* const engine_;
  const LogPosition position_;
  KeySpace keys_;
  Lessor lessor_;
  AuthStore auth_;
  BackupCompaction compaction_;
  bool has_tree_ = false;
  uint64_t sum_ = 0;
};

}  // namespace conclave::kv
