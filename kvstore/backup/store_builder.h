// Builds a whole store out of a backup, with the code that commands use. The keys are either in the
// engine already (history_loader.h), or are put one by one. The result depends on the backup alone,
// so all members that restore it have the same state. Blocks. One thread.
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

// Returns a record of a backup as the store has it. It points into `record`.
RecordView RecordOf(Revision revision, const mvccpb::KeyValue& record);

// The rolling state hash (chain.h) that a built store begins with. Members that have restored
// different backups therefore notice it.
class BuiltSum {
 public:
  void AddLease(int64_t id) { Add(static_cast<uint64_t>(id), {}); }
  void AddAuth(const AuthBackup& auth) { Add(auth.revision, auth.enabled ? "1" : "0"); }
  void AddChange(const EventView& change);
  void Add(uint64_t number, std::string_view bytes);
  uint64_t value() const { return value_; }

 private:
  uint64_t value_ = 0;
};

// The result of LoadHistory.
struct LoadedHistory {
  int64_t revision = 0;  // of the last change
  uint64_t kept_bytes = 0;
  BuiltSum sum = {};  // with the leases and the users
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

  // Takes over the keys that the engine was loaded with. After the leases and the users. Returns
  // the error of KeyTotals::Load.
  absl::Status AddLoaded(const LoadedHistory& history);
  // Puts a key instead, in the order of the revisions.
  void Put(Revision revision, const mvccpb::KeyValue& record);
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
  void WriteOut();

  Engine* const engine_;
  const LogPosition position_;
  KeySpace keys_;
  Lessor lessor_;
  AuthStore auth_;
  int64_t compacted_ = -1;
  bool has_tree_ = false;
  BuiltSum sum_;
};

}  // namespace conclave::kv
