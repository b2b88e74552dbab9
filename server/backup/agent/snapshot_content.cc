#include "server/backup/agent/snapshot_content.h"

#include <algorithm>
#include <optional>

#include "kvstore/backup/etcd_buckets.h"

namespace conclave::backup {
namespace {

template <typename Message>
absl::Status ReadNamed(kv::BoltReader& snapshot, std::string_view bucket,
                       google::protobuf::RepeatedPtrField<Message>& list) {
  return snapshot.ReadBucket(bucket, [&list](std::string_view, std::string_view value) {
    return list.Add()->ParseFromArray(value.data(), static_cast<int>(value.size()))
               ? absl::OkStatus()
               : absl::DataLossError("the snapshot has an unreadable user or role");
  });
}

}  // namespace

absl::StatusOr<int64_t> ReadRevision(kv::BoltReader& snapshot) {
  int64_t revision = 1;
  const auto reach = [&revision](std::string_view bytes) {
    const std::optional<kv::RevisionKey> key = kv::ParseRevisionKey(bytes);
    if (!key) return absl::DataLossError("the snapshot has an invalid revision");
    revision = std::max(revision, key->revision.main);
    return absl::OkStatus();
  };
  absl::Status status = snapshot.ReadBucket(
      kv::kKeyBucket, [&](std::string_view key, std::string_view) { return reach(key); });
  if (!status.ok()) return status;
  // A restore can leave a store at a revision that has no events.
  status = snapshot.ReadBucket(kv::kMetaBucket, [&](std::string_view key, std::string_view value) {
    return key == kv::kScheduledCompactionKey ? reach(value) : absl::OkStatus();
  });
  if (!status.ok()) return status;
  return revision;
}

absl::StatusOr<conclavepb::BackupAuth> ReadAuth(kv::BoltReader& snapshot) {
  conclavepb::BackupAuth auth;
  absl::Status status =
      snapshot.ReadBucket(kv::kAuthBucket, [&auth](std::string_view key, std::string_view value) {
        if (key == kv::kAuthEnabledKey) auth.set_enabled(value == "\1");
        if (key == kv::kAuthRevisionKey && value.size() == sizeof(uint64_t)) {
          auth.set_revision(kv::LoadOrdered64(value.data()));
        }
        return absl::OkStatus();
      });
  if (status.ok()) status = ReadNamed(snapshot, kv::kUserBucket, *auth.mutable_users());
  if (status.ok()) status = ReadNamed(snapshot, kv::kRoleBucket, *auth.mutable_roles());
  if (!status.ok()) return status;
  return auth;
}

}  // namespace conclave::backup
