#include "kvstore/backup/snapshot_status.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "base/crc32c.h"
#include "base/hash64.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/proto/kv.pb.h"

namespace conclave::kv {
namespace {

// Which keys live, by their hashes: some ten bytes for each, however long they are.
class LivingKeys {
 public:
  absl::Status Take(std::string_view revision_key, std::string_view value) {
    const std::optional<RevisionKey> revision = ParseRevisionKey(revision_key);
    if (!revision || !change_.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      return absl::DataLossError("the snapshot is corrupt: expected a revision and its change");
    }
    last_ = revision->revision.main;
    if (value.empty()) return absl::OkStatus();  // it only raises the revision
    const uint64_t key = Hash64(change_.key());
    if (revision->is_delete) {
      keys_.erase(key);
    } else {
      keys_.insert(key);
    }
    return absl::OkStatus();
  }
  int64_t last_revision() const { return last_; }
  uint64_t count() const { return keys_.size(); }

 private:
  mvccpb::KeyValue change_;
  absl::flat_hash_set<uint64_t> keys_;
  int64_t last_ = 0;
};

}  // namespace

absl::Status CheckIsStore(const BoltReader& reader) {
  const std::vector<std::string_view> buckets = reader.BucketNames();
  if (std::ranges::find(buckets, kMetaBucket) != buckets.end()) return absl::OkStatus();
  return absl::DataLossError(
      "the database is not an etcd or conclave store: expected a bucket \"meta\"");
}

absl::StatusOr<SnapshotStatus> ReadSnapshotStatus(BoltReader& reader) {
  if (absl::Status status = CheckIsStore(reader); !status.ok()) return status;
  SnapshotStatus result;
  LivingKeys living;
  for (const std::string_view bucket : reader.BucketNames()) {
    result.hash = ExtendCrc32c(result.hash, bucket);
    const auto take = [&](std::string_view key, std::string_view value) {
      result.hash = ExtendCrc32c(ExtendCrc32c(result.hash, key), value);
      if (bucket == kMetaBucket && key == kStorageVersionKey) result.version = value;
      return bucket == kKeyBucket ? living.Take(key, value) : absl::OkStatus();
    };
    if (absl::Status status = reader.ReadBucket(bucket, take); !status.ok()) return status;
  }
  result.revision = living.last_revision();
  result.keys = living.count();
  result.size_bytes = reader.size_bytes();
  return result;
}

absl::StatusOr<SnapshotSource> ReadSnapshotSource(BoltReader& reader) {
  SnapshotSource source;
  const auto take = [&source](std::string_view key, std::string_view value) {
    if (key == kSourceHistoryKey) source.history = value;
    if (key == kSourceClusterKey) source.cluster = value.substr(0, 2 * sizeof(uint64_t));
    if (key == kScheduledCompactionKey) {
      source.compact_revision = ParseRevisionKey(value).value_or(RevisionKey()).revision.main;
    }
    return absl::OkStatus();
  };
  if (absl::Status status = reader.ReadBucket(kMetaBucket, take); !status.ok()) return status;
  return source;
}

}  // namespace conclave::kv
