#include "server/backup/agent/replay.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/text.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/snapshot_status.h"
#include "kvstore/cluster_history.h"
#include "kvstore/engine/leveldb_engine.h"
#include "kvstore/proto/lease.pb.h"
#include "server/backup/agent/segment_reader.h"
#include "server/backup/restore/snapshot_image.h"

namespace conclave::backup {
namespace {

// The rows of the temporary engine.
constexpr std::string_view kDeleteRows = "d";  // + revision key: a delete of the last revision
constexpr std::string_view kKeyRows = "k";     // + key: its revision key, then its KeyValue
constexpr std::string_view kLeaseRows = "l";   // + ID: the TTL
constexpr std::string_view kSortedRows = "r";  // + revision key: a record of the output

constexpr size_t kReplayBatchBytes = 1 << 20;

std::string RowKey(std::string_view rows, std::string_view name) {
  return std::string(rows).append(name);
}

std::string LeaseRowKey(int64_t id) {
  std::string key(kLeaseRows);
  kv::AppendOrdered64(static_cast<uint64_t>(id), key);
  return key;
}

void PutLeaseRow(int64_t id, int64_t ttl_seconds, kv::WriteBatch& batch) {
  std::string value;
  kv::AppendOrdered64(static_cast<uint64_t>(ttl_seconds), value);
  batch.Put(LeaseRowKey(id), value);
}

bool IsAt(const kv::Iterator& row, std::string_view rows) {
  return row.Valid() && row.key().starts_with(rows);
}

bool ParseBytes(std::string_view bytes, google::protobuf::MessageLite& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

Replay::Replay(ObjectStore& store, const Timeline& timeline, const Workspace& workspace,
               const Name& snapshot)
    : store_(store),
      timeline_(timeline),
      workspace_(workspace),
      base_(snapshot),
      revision_(snapshot.last) {}

absl::StatusOr<std::unique_ptr<Replay>> Replay::Open(ObjectStore& store, const Timeline& timeline,
                                                     const Workspace& workspace,
                                                     const Name& snapshot) {
  std::unique_ptr<Replay> replay(new Replay(store, timeline, workspace, snapshot));
  auto folder = ScratchFolder::Create(workspace.temporary_directory);
  if (!folder.ok()) return folder.status();
  replay->folder_ = *std::move(folder);
  FileSystem& fs = replay->folder_->fs();
  const std::string path = replay->folder_->PathOf("snapshot");
  if (absl::Status s = replay->Download(path); !s.ok()) return s;

  kv::LevelDbOptions options;
  options.write_buffer_bytes = 8 << 20;
  options.block_cache_bytes = 4 << 20;
  options.open_files_max = 200;
  options.waits_for_space = false;
  options.write_back_bytes = 0;
  auto engine = kv::OpenLevelDbEngine(&fs, replay->folder_->PathOf("keys"), options);
  if (!engine.ok()) return engine.status();
  replay->engine_ = *std::move(engine);

  auto image = server::OpenSnapshotImage(fs, path, server::DigestCheck::kRequired,
                                         replay->folder_->PathOf("."));
  absl::Status status = image.ok() ? replay->Load(image->reader) : image.status();
  if (absl::IsDataLoss(status)) return CorruptObject(timeline.KeyOf(snapshot), MessageOf(status));
  if (status.ok()) status = fs.Remove(path);
  if (!status.ok()) return status;
  return replay;
}

absl::Status Replay::Download(const std::string& path) {
  Manifest manifest;
  if (absl::Status s = ReadMessage(store_, timeline_.KeyOf(base_), manifest); !s.ok()) return s;
  const auto file = folder_->fs().Open(path, OpenMode::kMustNotExist);
  if (!file.ok()) return file.status();
  uint64_t size = 0;
  for (int i = 0; i < manifest.parts_size(); ++i) {
    const std::optional<Name> name = Name::Parse(manifest.parts(i));
    if (!name) return CorruptObject(timeline_.KeyOf(base_), "invalid name of a part");
    const absl::StatusOr<std::string> part = ReadObject(store_, timeline_.KeyOf(*name));
    if (!part.ok()) return part.status();
    absl::Status status = (*file)->WriteAt(size, *part);
    if (status.ok()) {
      status = workspace_.progress("downloading a snapshot", i + 1, manifest.parts_size());
    }
    if (!status.ok()) return status;
    size += part->size();
  }
  return absl::OkStatus();
}

absl::Status Replay::Load(kv::BoltReader& snapshot) {
  const absl::StatusOr<int64_t> revision = ReadRevision(snapshot);
  if (!revision.ok()) return revision.status();
  if (*revision != base_.last) {
    return absl::DataLossError(fmt::format("its content has revision {}", *revision));
  }
  absl::StatusOr<conclavepb::BackupAuth> auth = ReadAuth(snapshot);
  if (!auth.ok()) return auth.status();
  auth_ = *std::move(auth);
  const absl::StatusOr<kv::SnapshotSource> source = kv::ReadSnapshotSource(snapshot);
  if (!source.ok()) return source.status();
  history_ = source->history;
  knows_slow_clock_ = !source->cluster.empty();
  const auto take_lease = [this](std::string_view, std::string_view value) {
    leasepb::Lease lease;
    if (!ParseBytes(value, lease)) return absl::DataLossError("unreadable lease");
    PutLeaseRow(lease.id(), lease.ttl(), batch_);
    return WriteBatch(kReplayBatchBytes);
  };
  mvccpb::KeyValue record;
  uint64_t bytes = 0;
  const auto take_change = [&](std::string_view key, std::string_view value) {
    if (value.empty()) return absl::OkStatus();  // it only raises the revision
    if (!ParseBytes(value, record)) return absl::DataLossError("unreadable key");
    if (absl::Status s = ApplyChange(key, record); !s.ok()) return s;
    bytes += kv::kBoltElementBytes + key.size() + value.size();
    return workspace_.progress("reading a snapshot", bytes, snapshot.size_bytes());
  };
  absl::Status status = snapshot.ReadBucket(kv::kLeaseBucket, take_lease);
  if (status.ok()) status = snapshot.ReadBucket(kv::kKeyBucket, take_change);
  return status.ok() ? WriteBatch(0) : status;
}

absl::Status Replay::ApplyChange(std::string_view revision_key, const mvccpb::KeyValue& record) {
  if (revision_key.size() == kv::kRevisionKeyBytes) {
    batch_.Put(RowKey(kKeyRows, record.key()), revision_key, record.SerializeAsString());
  } else {
    batch_.Delete(RowKey(kKeyRows, record.key()));
    if (kv::ParseRevisionKey(revision_key)->revision.main == revision_) {
      mvccpb::KeyValue tombstone;
      tombstone.set_key(record.key());
      batch_.Put(RowKey(kDeleteRows, revision_key), tombstone.SerializeAsString());
    }
  }
  return WriteBatch(kReplayBatchBytes);
}

absl::Status Replay::WriteBatch(size_t bytes_min) {
  if (batch_.empty() || batch_.size_bytes() < bytes_min) return absl::OkStatus();
  if (absl::Status s = engine_->CheckSpace(); !s.ok()) return s;
  engine_->Write(batch_);
  batch_.Clear();
  return engine_->CheckSpace();
}

absl::Status Replay::Advance(int64_t revision, int64_t time_ms) {
  CHECK(revision_ == base_.last && revision >= revision_ && timeline_.Reach(revision_) >= revision);
  revision_ = revision;
  std::vector<Name> names;
  for (const Name& name : timeline_.segments) {
    // A segment that begins just after the revision can have marks at it.
    const bool has_marks =
        name.first == revision + 1 && name.from_ms != 0 && name.from_ms <= time_ms;
    if (!name.Precedes(base_) && (name.first <= revision || has_marks)) names.push_back(name);
  }
  SegmentReader reader(store_, timeline_, names);
  for (size_t i = 0; i < names.size(); ++i) {
    Segment segment;
    absl::Status status = reader.Next(segment);
    if (status.ok()) status = ApplySegment(names[i], segment, revision, time_ms);
    if (status.ok()) status = workspace_.progress("replaying segments", i + 1, names.size());
    if (!status.ok()) return status;
  }
  if (absl::Status s = FindLaterTtls(); !s.ok()) return s;
  if (marked_auth_version_ > VersionOf(auth_)) {
    return absl::DataLossError(fmt::format("the users of revision {} are not in the archive: {}",
                                           revision, fmt::join(warnings_, "; ")));
  }
  return WriteBatch(0);
}

absl::Status Replay::ApplySegment(const Name& name, const Segment& segment, int64_t revision,
                                  int64_t time_ms) {
  if (absl::Status s = CheckPrevious(store_, timeline_, segment); absl::IsDataLoss(s)) {
    warnings_.emplace_back(MessageOf(s));
  } else if (!s.ok()) {
    return s;
  }
  for (const Mark& mark : segment.marks()) {
    if (mark.revision() > revision || mark.time_ms() > time_ms) continue;
    marked_auth_version_ = std::max(marked_auth_version_, mark.auth_version());
    if (mark.has_auth() && mark.auth_version() > VersionOf(auth_)) auth_ = mark.auth();
  }
  for (const UsedLease& lease : segment.leases()) {
    if (lease.revision() <= revision) TakeLease(lease);
  }
  return name.first <= revision ? ApplyEvents(name, segment, revision) : absl::OkStatus();
}

void Replay::TakeLease(const UsedLease& lease) {
  if (lease.ttl_seconds() > 0) PutLeaseRow(lease.id(), lease.ttl_seconds(), batch_);
  if (lease.ttl_seconds() == 0) {
    unresolved_leases_.insert(lease.id());
  } else {
    unresolved_leases_.erase(lease.id());
  }
}

absl::Status Replay::FindLaterTtls() {
  constexpr int kSegmentsMax = 100;
  int read = 0;
  for (const Name& name : timeline_.segments) {
    if (name.first <= revision_) continue;
    if (unresolved_leases_.empty() || ++read > kSegmentsMax) break;
    Segment segment;
    absl::Status status = ReadMessage(store_, timeline_.KeyOf(name), segment);
    if (!status.ok()) return status;
    for (const UsedLease& lease : segment.leases()) {
      if (unresolved_leases_.contains(lease.id())) TakeLease(lease);
    }
  }
  return absl::OkStatus();
}

absl::Status Replay::ApplyEvents(const Name& name, const Segment& segment, int64_t revision) {
  const int64_t applied = digests_.empty() ? base_.last : digests_.rbegin()->first;
  const int64_t before = std::max(base_.last, name.first - 1);
  const int64_t last = std::max(before, std::min(name.last, revision));
  const auto wrong_revisions = [&] {
    return CorruptObject(timeline_.KeyOf(name), "its revisions do not match its name");
  };
  digests_.erase(digests_.begin(), digests_.lower_bound(before));
  std::map<int64_t, uint64_t> digests;
  kv::Revision at{.main = before, .sub = 0};
  std::string revision_key;
  const auto take = [&](const mvccpb::Event& event) {
    const int64_t main = event.kv().mod_revision();
    const bool follows = FollowsRevision(event, at.main);
    if (main > revision) {
      if (follows) at.main = last;  // a raise may have skipped the target
      return absl::OkStatus();
    }
    if (main != at.main && !follows) return wrong_revisions();
    at = {.main = main, .sub = main == at.main ? at.sub + 1 : 0};
    digests[main] = ExtendDigest(digests[main], event);
    if (main <= applied) return absl::OkStatus();
    revision_key.clear();
    kv::AppendRevisionKey({.revision = at, .is_delete = event.type() == mvccpb::Event::DELETE},
                          revision_key);
    return ApplyChange(revision_key, event.kv());
  };
  if (absl::Status s = ReadEvents(store_, timeline_, segment, before, take); !s.ok()) return s;
  if (at.main != last) return wrong_revisions();
  for (const auto& [main, digest] : digests) {
    if (digests_.emplace(main, digest).first->second != digest) {
      return CorruptObject(timeline_.KeyOf(name),
                           fmt::format("another segment has other events at revision {}", main));
    }
  }
  return absl::OkStatus();
}

absl::Status Replay::Compare(const Replay& other) const {
  const std::unique_ptr<kv::Iterator> ours = engine_->NewIterator();
  const std::unique_ptr<kv::Iterator> theirs = other.engine_->NewIterator();
  ours->Seek(kKeyRows);
  theirs->Seek(kKeyRows);
  for (; IsAt(*ours, kKeyRows) || IsAt(*theirs, kKeyRows); ours->Next(), theirs->Next()) {
    const bool in_both =
        IsAt(*ours, kKeyRows) && IsAt(*theirs, kKeyRows) && ours->key() == theirs->key();
    if (!in_both || ours->value() != theirs->value()) {
      const bool is_ours = ours->Valid() && (!theirs->Valid() || ours->key() < theirs->key());
      const std::string_view key = (is_ours ? ours : theirs)->key().substr(kKeyRows.size(), 200);
      return absl::DataLossError(fmt::format(
          "the replay from {} differs from {} at key \"{}\": the cluster was rolled back, or a "
          "member has diverged; do not restore a point between these snapshots, and check the "
          "members with `conclavectl doctor`",
          timeline_.KeyOf(base_), timeline_.KeyOf(other.base_), absl::CHexEscape(ToAbsl(key))));
    }
    if (absl::Status s = workspace_.progress("comparing keys", 0, 0); !s.ok()) return s;
  }
  return absl::OkStatus();
}

absl::Status Replay::SortByRevision(SnapshotOutline& outline, RestoredCounts& counts) {
  const auto add = [&](std::string_view revision_key, std::string_view record) {
    batch_.Put(RowKey(kSortedRows, revision_key), record);
    outline.record_bytes += kv::kBoltElementBytes + revision_key.size() + record.size();
    if (absl::Status s = WriteBatch(kReplayBatchBytes); !s.ok()) return s;
    return workspace_.progress("sorting keys", 0, 0);
  };
  const std::unique_ptr<kv::Iterator> row = engine_->NewIterator();
  // A watch may start at the compacted revision, and must then see its deletes.
  for (row->Seek(kDeleteRows); IsAt(*row, kDeleteRows); row->Next()) {
    const std::string_view revision_key = row->key().substr(kDeleteRows.size());
    if (kv::ParseRevisionKey(revision_key)->revision.main != outline.revision) continue;
    if (absl::Status s = add(revision_key, row->value()); !s.ok()) return s;
  }
  mvccpb::KeyValue record;
  for (row->Seek(kKeyRows); IsAt(*row, kKeyRows); row->Next()) {
    const std::string_view bytes = row->value().substr(kv::kRevisionKeyBytes);
    CHECK(ParseBytes(bytes, record));
    const auto lease = static_cast<uint64_t>(record.lease());
    if (lease != 0 && !outline.lease_ttls.contains(lease)) {
      const std::optional<std::string> ttl = engine_->Get(LeaseRowKey(record.lease()));
      outline.lease_ttls[lease] =
          ttl ? static_cast<int64_t>(kv::LoadOrdered64(ttl->data())) : kUnknownLeaseTtlSeconds;
    }
    ++counts.keys;
    if (absl::Status s = add(row->value().substr(0, kv::kRevisionKeyBytes), bytes); !s.ok()) {
      return s;
    }
  }
  return WriteBatch(0);
}

absl::StatusOr<RestoredCounts> Replay::Write(int64_t final_revision, ByteSink sink) {
  CHECK(final_revision >= revision_);
  SnapshotOutline outline;
  outline.revision = final_revision;
  outline.auth = auth_;
  outline.history = kv::HistoryForBackup(history_, timeline_.cluster_id);
  if (knows_slow_clock_) outline.cluster_id = timeline_.cluster_id;
  RestoredCounts counts;
  if (absl::Status s = SortByRevision(outline, counts); !s.ok()) return s;
  counts.leases = outline.lease_ttls.size();
  counts.users = auth_.users().size();
  SnapshotWriter writer(outline, sink);
  const std::unique_ptr<kv::Iterator> row = engine_->NewIterator();
  uint64_t written = 0;
  for (row->Seek(kSortedRows); IsAt(*row, kSortedRows); row->Next()) {
    absl::Status status = writer.Add(row->key().substr(kSortedRows.size()), row->value());
    if (status.ok()) status = workspace_.progress("writing keys", ++written, counts.keys);
    if (!status.ok()) return status;
  }
  if (absl::Status s = writer.Finish(); !s.ok()) return s;
  return counts;
}

}  // namespace conclave::backup
