#include "server/backup/restore/snapshot_writer.h"

#include <algorithm>

#include "base/text.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/proto/lease.pb.h"

namespace conclave::server {
namespace {

std::string Ordered64(uint64_t number) {
  std::string bytes;
  kv::AppendOrdered64(number, bytes);
  return bytes;
}

uint64_t PagesOfSnapshot(const SnapshotOutline& outline) {
  // Generous: branch pages repeat the keys of leases and the names of users up to three times.
  constexpr uint64_t kEntryBytes = 96;
  const uint64_t entries =
      outline.lease_ttls.size() + outline.auth.users().size() + outline.auth.roles().size() + 7;
  return kv::BoltWriter::PagesFor(outline.record_bytes + entries * kEntryBytes +
                                  5 * outline.auth.ByteSizeLong() + outline.history.size());
}

}  // namespace

SnapshotWriter::SnapshotWriter(const SnapshotOutline& outline, ByteSink sink)
    : outline_(outline), sink_(sink), writer_(PagesOfSnapshot(outline)) {
  writer_.BeginBucket(kv::kKeyBucket);
}

absl::Status SnapshotWriter::Add(std::string_view revision_key, std::string_view record) {
  writer_.Add(revision_key, record);
  last_key_ = revision_key;
  return Drain();
}

absl::Status SnapshotWriter::Finish() {
  const auto too_long = [](const auto& named) {
    return named.name().size() > kv::kBoltKeyBytesMax;
  };
  if (std::ranges::any_of(outline_.auth.users(), too_long) ||
      std::ranges::any_of(outline_.auth.roles(), too_long)) {
    return absl::FailedPreconditionError(
        "cannot restore: the name of a user or role is too long for a snapshot file; restore to a "
        "time when it did not exist");
  }
  std::string revision;
  kv::AppendRevisionKey({.revision = {outline_.revision, 0}}, revision);
  const bool has_changes = outline_.revision > 1;
  // An empty record raises the revision, as in the files that etcdutl has bumped.
  if (has_changes && last_key_ < revision) writer_.Add(revision, "");
  writer_.EndBucket();
  writer_.BeginBucket(kv::kMetaBucket);
  if (outline_.cluster_id != 0) writer_.Add(kv::kSourceClusterKey, HexId(outline_.cluster_id));
  if (!outline_.history.empty()) writer_.Add(kv::kSourceHistoryKey, outline_.history);
  if (has_changes) {
    writer_.Add(kv::kFinishedCompactionKey, revision);
    writer_.Add(kv::kScheduledCompactionKey, revision);
  }
  writer_.EndBucket();
  AddLeasesAndAuth();
  while (!writer_.complete()) {
    writer_.Complete(1 << 20);
    if (absl::Status s = Drain(); !s.ok()) return s;
  }
  return sink_(digest_.Finish());
}

void SnapshotWriter::AddLeasesAndAuth() {
  writer_.BeginBucket(kv::kLeaseBucket);
  for (const auto& [id, ttl_seconds] : outline_.lease_ttls) {
    leasepb::Lease lease;
    lease.set_id(static_cast<int64_t>(id));
    lease.set_ttl(ttl_seconds);
    writer_.Add(Ordered64(id), lease.SerializeAsString());
  }
  writer_.EndBucket();
  const conclavepb::BackupAuth& auth = outline_.auth;
  writer_.BeginBucket(kv::kAuthBucket);
  writer_.Add(kv::kAuthEnabledKey, {auth.enabled() ? "\1" : "\0", 1});
  writer_.Add(kv::kAuthRevisionKey, Ordered64(auth.revision()));
  writer_.EndBucket();
  writer_.BeginBucket(kv::kUserBucket);
  for (const authpb::User& user : auth.users()) writer_.Add(user.name(), user.SerializeAsString());
  writer_.EndBucket();
  writer_.BeginBucket(kv::kRoleBucket);
  for (const authpb::Role& role : auth.roles()) writer_.Add(role.name(), role.SerializeAsString());
  writer_.EndBucket();
}

absl::Status SnapshotWriter::Drain() {
  CHECK(!writer_.too_small());
  const std::string pages = writer_.Take();
  if (pages.empty()) return absl::OkStatus();
  digest_.Add(pages);
  return sink_(pages);
}

}  // namespace conclave::server
