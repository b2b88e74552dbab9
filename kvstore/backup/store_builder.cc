#include "kvstore/backup/store_builder.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash64.h"
#include "kvstore/backup/tree_check.h"
#include "kvstore/cluster_history.h"
#include "kvstore/members.h"
#include "kvstore/mvcc/compaction.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/key_change.h"
#include "kvstore/restored_revision.h"
#include "kvstore/store_state.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"

namespace conclave::kv {
namespace {

// As much as a busy drain has.
constexpr size_t kBatchBytes = 1 << 20;
constexpr size_t kCacheBytes = 16 << 20;

}  // namespace

RecordView RecordOf(Revision revision, const mvccpb::KeyValue& record) {
  return {.create_revision = record.create_revision(),
          .mod = revision,
          .version = record.version(),
          .lease = record.lease(),
          .value = record.value()};
}

void BuiltSum::AddChange(const EventView& change) {
  Add(static_cast<uint64_t>(change.record.mod.main), change.key);
  Add(static_cast<uint64_t>(change.record.version), change.record.value);
}

void BuiltSum::Add(uint64_t number, std::string_view bytes) {
  std::array<char, 24> numbers{};
  StoreFixed64(numbers.data(), value_);
  StoreFixed64(numbers.data() + 8, number);
  StoreFixed64(numbers.data() + 16, Hash64(bytes));
  value_ = Hash64({numbers.data(), numbers.size()});
}

StoreBuilder::StoreBuilder(Engine* engine, LogPosition position)
    : engine_(engine), position_(std::move(position)), keys_(engine, kCacheBytes), lessor_(engine) {
  keys_.drain.SetWantsEvents(false);
}

void StoreBuilder::SetCompaction(const BackupCompaction& compaction) {
  CHECK(compaction.removed <= compaction.revision);
  compacted_ = compaction.revision;
  Reach(compaction.revision);
  if (compaction.removed < 0) return;
  keys_.compaction.finished = compaction.removed;
  keys_.compaction.next = {compaction.removed, 0};
  keys_.compaction.unsaved = true;
}

void StoreBuilder::AddLease(int64_t id, int64_t ttl_seconds) {
  sum_.AddLease(id);
  const absl::Status granted = lessor_.Grant(id, std::min(ttl_seconds, kMaxLeaseTtlSeconds),
                                             position_.index, keys_.drain.batch());
  CHECK(granted.ok());
}

void StoreBuilder::AddAuth(const AuthBackup& auth) {
  auth_.Restore(auth, keys_.drain.batch());
  sum_.AddAuth(auth);
}

absl::Status StoreBuilder::AddLoaded(const LoadedHistory& history) {
  Reach(history.revision);
  keys_.kept_bytes = history.kept_bytes;
  sum_ = history.sum;
  return keys_.totals.Load(*engine_);
}

void StoreBuilder::Put(Revision revision, const mvccpb::KeyValue& record) {
  if (keys_.drain.batch().size_bytes() >= kBatchBytes) WriteOut();
  const std::string_view key = record.key();
  const std::optional<std::string_view> stored = keys_.latest.Get(key, Values::kMayOmit);
  const auto replaced = stored ? ReplacedRecord(key, ReadRecord(*stored, key)) : ReplacedRecord();
  const EventView change{.key = key,
                         .record = RecordOf(revision, record),
                         .previous = replaced.mod,
                         .previous_value_bytes = replaced.value_bytes};
  Reach(revision.main);
  sum_.AddChange(change);
  WriteChange(change, replaced, keys_);
  // A lease may be gone that an old record had.
  WriteBatch& batch = keys_.drain.batch();
  if (replaced.lease == record.lease()) return;
  if (replaced.lease != 0) lessor_.Detach(replaced.lease, key, batch);
  if (lessor_.Exists(record.lease())) lessor_.Attach(record.lease(), key, batch);
}

void StoreBuilder::WriteOut() {
  keys_.totals.WriteChanged(keys_.drain.batch());
  keys_.drain.WriteOut(*engine_, keys_.cache);
  keys_.latest.OnWritten();
  BalanceTotals(keys_);
}

void StoreBuilder::SetPredecessor(std::string_view history) {
  keys_.drain.batch().Put(kClusterHistoryKey, history);
}

void StoreBuilder::MarkRestored(int64_t revision) {
  PutRestoredRevision(revision, keys_.drain.batch());
}

absl::StatusOr<bool> StoreBuilder::EnableTree(int64_t bump) {
  if (!HasTreeMarker(keys_.latest)) return false;
  const absl::Status status = CheckTree(keys_.latest, lessor_, keys_.revision + bump);
  if (!status.ok()) return status;
  // A backup does not record that the lease of an ended session has run out.
  std::vector<int64_t> ended;
  keys_.latest.Scan(tree::kSessionKeys, Values::kRead,
                    [&ended](std::string_view, const RecordView& record) {
                      const auto session = tree::DecodeSession(record.value, record.mod.main);
                      if (session && session->has_ended()) ended.push_back(record.lease);
                      return true;
                    });
  for (const int64_t lease : ended) lessor_.Expire(lease, keys_.drain.batch());
  sum_.Add(0, kFormatWithTree);
  has_tree_ = true;
  return true;
}

void StoreBuilder::Finish(const std::vector<etcdserverpb::Member>& members, int64_t bump) {
  keys_.revision += bump;
  const int64_t compacted = bump > 0 ? keys_.revision : compacted_;
  if (compacted > 0) CHECK(Compact(&keys_, compacted).ok());
  sum_.Add(static_cast<uint64_t>(keys_.revision), {});
  WriteBatch& batch = keys_.drain.batch();
  SaveProgress(&keys_);
  class Members list;
  for (const etcdserverpb::Member& member : members) list.Set(member, batch);
  PutKeptBytes(keys_.kept_bytes, batch);
  const std::string_view format = auth_.revision() > 1 ? kFormatWithUsers : kFormat;
  batch.Put(kFormatKey, has_tree_ ? kFormatWithTree : format);
  batch.Put(kConfigurationKey, position_.configuration);
  batch.Put(
      kStateKey,
      EncodeState({.position = position_, .revision = keys_.revision, .chain = sum_.value()}));
  WriteOut();
}

}  // namespace conclave::kv
