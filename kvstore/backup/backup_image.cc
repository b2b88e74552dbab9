#include "kvstore/backup/backup_image.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/cluster_history.h"
#include "kvstore/command.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/proto/auth_change.pb.h"
#include "kvstore/proto/lease.pb.h"

namespace conclave::kv {
namespace {

// A record of a bucket, in the buffers that it is made in.
struct BucketRecord {
  std::string& key;
  std::string& value;
};

void MakeRevision(std::string_view key, std::string_view value, BucketRecord out) {
  const std::optional<Revision> revision = ParseHistoryKey(key);
  if (!revision) EndForCorruptEntry("history", key, "a revision");
  const EventView event = ReadEvent(value, *revision);
  AppendRevisionKey({.revision = *revision, .is_delete = event.is_delete}, out.key);
  AppendKeyValue(event.key, event.is_delete ? RecordView() : event.record, out.value);
}

void MakeLease(std::string_view key, std::string_view value, BucketRecord out) {
  const StoredLease stored = ReadLease(key, value);
  AppendOrdered64(static_cast<uint64_t>(stored.id), out.key);
  leasepb::Lease lease;
  lease.set_id(stored.id);
  lease.set_ttl(stored.ttl_seconds);
  lease.set_remainingttl(std::max<int64_t>(stored.checkpoint_seconds, 0));
  lease.AppendToString(&out.value);
}

void MakeUser(std::string_view key, std::string_view value, BucketRecord out) {
  conclavepb::StoredUser stored;
  if (!ParseNested(value, kNestedMax, stored)) {
    EndForCorruptEntry("user", key, "a user");
  }
  out.key.append(key.substr(kUserPrefix.size()));
  stored.user().AppendToString(&out.value);
}

void MakeRole(std::string_view key, std::string_view value, BucketRecord out) {
  out.key.append(key.substr(kRolePrefix.size()));
  out.value.append(value);
}

// Entries of the engine from `begin` on, before `end`, each of which becomes a record.
struct Part {
  std::string_view bucket;  // may be that of the part before
  std::string begin;
  std::string end;
  void (*make)(std::string_view key, std::string_view value, BucketRecord out);
};

std::string PrefixEnd(std::string_view prefix) {
  std::string end(prefix);
  ++end.back();  // no prefix ends with the last byte there is
  return end;
}

const std::array<Part, 5>& Parts() {
  static const std::string history(1, kHistoryPrefix);
  // The engine has ids below zero first, and the bucket has them last.
  static const std::string first_lease = LeaseKey(std::numeric_limits<int64_t>::min());
  static const std::array<Part, 5> parts = {{
      {kKeyBucket, history, PrefixEnd(history), MakeRevision},
      {kLeaseBucket, LeaseKey(0), PrefixEnd(first_lease.substr(0, 1)), MakeLease},
      {kLeaseBucket, first_lease, LeaseKey(0), MakeLease},
      {kUserBucket, std::string(kUserPrefix), PrefixEnd(kUserPrefix), MakeUser},
      {kRoleBucket, std::string(kRolePrefix), PrefixEnd(kRolePrefix), MakeRole},
  }};
  return parts;
}

// Whether the part does not go on with the bucket of the one before.
bool BeginsBucket(size_t part) {
  return part == 0 || part == Parts().size() || Parts()[part].bucket != Parts()[part - 1].bucket;
}

// What the records of history take up at most, elements included. Each counts 64 bytes beside its
// key and its value, and has: an element, a revision's key, tags and lengths of six fields, three
// numbers that are no larger than the revision, and a lease.
uint64_t MostBytesOfHistory(const StoreView& view) {
  const uint64_t number = std::bit_width(static_cast<uint64_t>(view.revision)) / 7 + 1;
  const uint64_t counted = BytesOfEvent({}, 0);
  const uint64_t most = kBoltElementBytes + kRevisionKeyBytes + 1 + 6 + 2 * 5 + 3 * number + 10;
  const uint64_t events = view.kept_bytes / counted;
  return view.kept_bytes + events * (std::max(most, counted) - counted);
}

uint64_t PagesOf(const StoreView& view) {
  CorruptionGuard ignored;  // Read fails when it reaches the same rows
  uint64_t bytes = MostBytesOfHistory(view);
  const std::unique_ptr<Iterator> it = view.engine->NewIterator();
  for (size_t part = 1; part < Parts().size(); ++part) {
    const std::string& end = Parts()[part].end;
    for (it->Seek(Parts()[part].begin); it->Valid() && it->key() < end; it->Next()) {
      constexpr size_t kNumbers = 64;  // an element, and the numbers of a lease
      // A long name is in its leaf and in the branch above. A branch may hold only two such names,
      // so the higher levels add a third copy, and their half-empty last pages up to a fourth.
      bytes += 4 * it->key().size() + it->value().size() + kNumbers;
    }
  }
  return BoltWriter::PagesFor(bytes);
}

std::string RevisionKeyOf(int64_t revision) {
  std::string key;
  AppendRevisionKey({.revision = {revision, 0}}, key);
  return key;
}

}  // namespace

BackupImage::BackupImage(const StoreView& view, uint64_t cluster_id)
    : cluster_id_(cluster_id), pages_(PagesOf(view)), writer_(pages_) {}

absl::StatusOr<std::string> BackupImage::Read(const StoreView& view, size_t bytes) {
  size_t read = 0;
  while (part_ < Parts().size() && read < bytes) {
    CorruptionGuard guard;
    const absl::StatusOr<size_t> more = ReadEntries(*view.engine, bytes - read);
    if (!guard.status().ok()) {
      return absl::DataLossError(fmt::format(
          "cannot save snapshot: {}; save it from another member", MessageOf(guard.status())));
    }
    if (!more.ok()) return more.status();
    read += *more;
  }
  if (part_ == Parts().size()) {
    if (!std::exchange(settings_added_, true)) AddSettings(view);
    writer_.Complete(bytes);
  }
  if (writer_.too_small()) {
    return absl::InternalError(
        "cannot save snapshot: the data exceeds the store's recorded size; save it from another "
        "member");
  }
  return writer_.Take();
}

absl::StatusOr<size_t> BackupImage::ReadEntries(const EngineReader& engine, size_t bytes) {
  const Part& part = Parts()[part_];
  if (next_key_.empty()) {
    next_key_ = part.begin;
    if (BeginsBucket(part_)) writer_.BeginBucket(part.bucket);
  }
  size_t read = 0;
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek(next_key_); it->Valid() && it->key() < part.end; it->Next()) {
    if (read >= bytes) {
      next_key_ = it->key();
      return read;
    }
    key_.clear();
    value_.clear();
    part.make(it->key(), it->value(), {.key = key_, .value = value_});
    if (key_.size() > kBoltKeyBytesMax) {
      return absl::FailedPreconditionError(
          fmt::format("cannot save snapshot: a user or role has a name of {} bytes, and the limit "
                      "in a snapshot file is {}; delete it and save the snapshot again",
                      key_.size(), kBoltKeyBytesMax));
    }
    writer_.Add(key_, value_);
    read += kBoltElementBytes + key_.size() + value_.size();
  }
  next_key_.clear();
  if (BeginsBucket(++part_)) writer_.EndBucket();
  return read;
}

void BackupImage::AddSettings(const StoreView& view) {
  writer_.BeginBucket(kAuthBucket);
  writer_.Add(kAuthEnabledKey, {view.auth_enabled ? "\1" : "\0", 1});
  std::string revision;
  AppendOrdered64(view.auth_revision, revision);
  writer_.Add(kAuthRevisionKey, revision);
  writer_.EndBucket();

  writer_.BeginBucket(kMetaBucket);
  if (cluster_id_ != 0) {
    writer_.Add(kSourceClusterKey, HexId(cluster_id_));
    CorruptionGuard ignored;  // the cluster ID is enough
    const std::string record = view.engine->Get(kClusterHistoryKey).value_or("");
    writer_.Add(kSourceHistoryKey, HistoryForBackup(record, cluster_id_));
  }
  // Etcd removes at its start what this member has yet to.
  if (view.removed_revision > 0) {
    writer_.Add(kFinishedCompactionKey, RevisionKeyOf(view.removed_revision));
  }
  if (view.compact_revision > 0) {
    writer_.Add(kScheduledCompactionKey, RevisionKeyOf(view.compact_revision));
  }
  writer_.EndBucket();
}

}  // namespace conclave::kv
