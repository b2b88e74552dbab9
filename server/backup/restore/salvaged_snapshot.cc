#include "server/backup/restore/salvaged_snapshot.h"

#include <fmt/format.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/cluster_history.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/proto/auth_change.pb.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"
#include "server/backup/restore/snapshot_writer.h"

namespace conclave::server {
namespace {

using KeySet = std::set<std::string, std::less<>>;

void EachRow(const kv::StoreView& view, std::string_view prefix,
             absl::FunctionRef<void(std::string_view key, std::string_view row)> visit) {
  const std::unique_ptr<kv::Iterator> it = view.engine->NewIterator();
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    visit(it->key(), it->value());
  }
}

SnapshotOutline OutlineWithoutKeys(const kv::StoreView& view) {
  SnapshotOutline outline;
  outline.revision = view.revision;
  outline.auth.set_enabled(view.auth_enabled);
  outline.auth.set_revision(view.auth_revision);
  EachRow(view, "l", [&](std::string_view key, std::string_view row) {
    const kv::StoredLease lease = kv::ReadLease(key, row);
    outline.lease_ttls[static_cast<uint64_t>(lease.id)] = lease.ttl_seconds;
  });
  EachRow(view, kv::kUserPrefix, [&](std::string_view, std::string_view row) {
    conclavepb::StoredUser user;
    if (user.ParseFromString(std::string(row))) *outline.auth.add_users() = user.user();
  });
  EachRow(view, kv::kRolePrefix, [&](std::string_view, std::string_view row) {
    authpb::Role role;
    if (role.ParseFromString(std::string(row))) *outline.auth.add_roles() = role;
  });
  return outline;
}

// Returns the record of a live key as the snapshot has it, or nothing if the key is left out.
// `emptied` has both keys of each ZooKeeper node whose data is lost.
std::optional<std::string> SavedRecord(std::string_view key, kv::RecordView record,
                                       const KeySet& emptied) {
  std::string value;
  if (emptied.contains(key)) {
    if (kv::tree::kRecordKeys.Contains(key)) {
      auto node = kv::tree::DecodeNode(record.value).value_or(kv::tree::NodeRecord());
      node.data_length = 0;
      value = kv::tree::EncodeNode(node);
    }
    record.value = value;
  }
  if (kv::IsLostValue(record.value)) return std::nullopt;
  std::string saved;
  kv::AppendKeyValue(key, record, saved);
  return saved;
}

}  // namespace

absl::StatusOr<uint64_t> WriteSalvagedSnapshot(const kv::StoreView& view, uint64_t cluster_id,
                                               bool slow_clock, FileSystem& fs,
                                               const std::string& path,
                                               const kv::ReportLoss& report) {
  SnapshotOutline outline = OutlineWithoutKeys(view);
  if (slow_clock) outline.cluster_id = cluster_id;
  outline.history =
      kv::HistoryForBackup(view.engine->Get(kv::kClusterHistoryKey).value_or(""), cluster_id);
  const bool has_tree = view.engine->Get(kv::kFormatKey) == kv::kFormatWithTree;
  KeySet emptied;
  EachRow(view, "p", [&](std::string_view latest_key, std::string_view row) {
    const std::string_view key = latest_key.substr(1);
    const kv::RecordView record = kv::ReadRecord(row, key);
    outline.record_bytes +=
        kv::kBoltElementBytes + kv::kRevisionKeyBytes + kv::ListedBytes(key, record);
    if (!kv::IsLostValue(record.value)) return;
    const bool is_node = has_tree && key.starts_with("zk/");
    if (is_node) emptied.insert({std::string(key), kv::tree::RecordKey(key.substr(2))});
    report(fmt::format("key {} ({} bytes, revision {}){}", kv::QuotedKey(key), record.value.size(),
                       record.mod.main, is_node ? "; its ZooKeeper node is now empty" : ""));
  });

  const absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kMustNotExist);
  if (!file.ok()) return file.status();
  uint64_t size = 0;
  const auto append = [&](std::string_view bytes) {
    return (*file)->WriteAt(std::exchange(size, size + bytes.size()), bytes);
  };
  SnapshotWriter writer(outline, append);
  absl::Status status;
  uint64_t keys = 0;
  // The file needs the keys in the order of their revisions, which is that of the history.
  EachRow(view, "r", [&](std::string_view history_key, std::string_view row) {
    const kv::Revision revision = kv::ParseHistoryKey(history_key).value_or(kv::Revision());
    const kv::EventView event = kv::ReadEvent(row, revision);
    const auto latest = view.engine->GetValueOrPointer(kv::LatestKey(event.key));
    if (!status.ok() || !latest || kv::ReadRecord(*latest, event.key).mod != revision) return;
    const std::optional<std::string> record = SavedRecord(event.key, event.record, emptied);
    if (!record) return;
    std::string revision_key;
    kv::AppendRevisionKey({.revision = revision}, revision_key);
    status = writer.Add(revision_key, *record);
    ++keys;
  });
  if (status.ok()) status = writer.Finish();
  if (status.ok()) status = (*file)->Sync();
  if (!status.ok()) return status;
  return keys;
}

}  // namespace conclave::server
