#include "kvstore/backup/restore_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "base/text.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/history_loader.h"
#include "kvstore/backup/snapshot_status.h"
#include "kvstore/backup/store_builder.h"
#include "kvstore/command.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/proto/lease.pb.h"
#include "kvstore/restored_revision.h"

namespace conclave::kv {
namespace {

absl::Status Damaged(std::string_view bucket, std::string_view expected) {
  return absl::DataLossError(
      fmt::format("the snapshot is corrupt in bucket \"{}\": expected {}", bucket, expected));
}

template <typename Message>
bool Parse(std::string_view bytes, Message& message) {
  return bytes.size() <= std::numeric_limits<int>::max() &&
         ParseNested(bytes, kNestedInRequestMax, message);
}

class Restoration {
 public:
  Restoration(BoltReader& reader, const RestoreOptions& options, EngineLoader& loader)
      : reader_(reader), options_(options), loader_(loader) {}

  absl::StatusOr<RestoredStore> Run() {
    absl::Status status = CheckIsStore(reader_);
    // Keys last: what they mean depends on the rest.
    if (status.ok()) status = TakeCompaction();
    if (status.ok()) status = TakeLeases();
    if (status.ok()) status = TakeAuth();
    if (status.ok()) status = TakeAlarms();
    if (!status.ok()) return status;
    const absl::StatusOr<LoadedHistory> history = TakeKeys();
    const absl::StatusOr<Engine*> engine = history.ok() ? loader_.Finish() : history.status();
    if (!engine.ok()) return engine.status();
    status = Build(**engine, *history);
    if (!status.ok()) return status;
    (*engine)->Flush();
    if (status = (*engine)->CheckSpace(); !status.ok()) return status;
    return std::move(result_);
  }

 private:
  absl::Status Build(Engine& engine, const LoadedHistory& history) {
    StoreBuilder builder(&engine, options_.position);
    if (predecessor_) builder.SetPredecessor(*predecessor_);
    builder.SetCompaction(compaction_);
    for (const auto& [id, ttl_seconds] : leases_) builder.AddLease(id, ttl_seconds);
    if (auth_) builder.AddAuth(*auth_);
    if (absl::Status status = builder.AddLoaded(history); !status.ok()) return status;
    builder.Reach(raised_to_);
    const int64_t bump =
        options_.clock ? BumpByClock(*options_.clock, builder.revision()) : options_.bump_revision;
    if (builder.revision() > kRestoredRevisionMax - bump) {
      return absl::InvalidArgumentError(
          fmt::format("--bump-revision: expected {} at most, because the snapshot has revision {}",
                      kRestoredRevisionMax - builder.revision(), builder.revision()));
    }
    if (raised_to_ > 0) builder.MarkRestored(raised_to_);
    TakeTree(builder, bump);
    builder.Finish(options_.members, bump);
    result_.revision = builder.revision();
    result_.keys = builder.keys();
    return absl::OkStatus();
  }

  int64_t BumpByClock(RestoreClock clock, int64_t revision) {
    clock.source_knows_slow_clock = names_cluster_;
    const RaisedRevision raised = RevisionAfterRestore(revision, clock);
    result_.warning = raised.warning;
    raised_to_ = raised.revision;
    return raised_to_ - revision;
  }

  absl::Status TakeCompaction() {
    std::optional<int64_t> scheduled;
    std::optional<int64_t> finished;
    const auto take = [&](std::string_view key, std::string_view value) {
      names_cluster_ |= key == kSourceClusterKey;
      if (key == kSourceHistoryKey) predecessor_ = value;
      const bool is_scheduled = key == kScheduledCompactionKey;
      if (!is_scheduled && key != kFinishedCompactionKey) return absl::OkStatus();
      const std::optional<RevisionKey> revision = ParseRevisionKey(value);
      if (!revision || !IsRevision(revision->revision)) {
        return Damaged(kMetaBucket, "the revision of a compaction");
      }
      (is_scheduled ? scheduled : finished) = revision->revision.main;
      return absl::OkStatus();
    };
    if (absl::Status status = reader_.ReadBucket(kMetaBucket, take); !status.ok()) return status;
    const int64_t removed = finished.value_or(-1);
    compaction_ = {.revision = std::max(removed, scheduled.value_or(-1)), .removed = removed};
    return absl::OkStatus();
  }

  absl::Status TakeLeases() {
    return reader_.ReadBucket(kLeaseBucket, [this](std::string_view key, std::string_view value) {
      leasepb::Lease lease;
      if (key.size() != sizeof(uint64_t) || !Parse(value, lease) ||
          static_cast<uint64_t>(lease.id()) != LoadOrdered64(key.data())) {
        return Damaged(kLeaseBucket, "leases with their ids");
      }
      leases_.emplace(lease.id(), lease.ttl());
      sum_.AddLease(lease.id());
      ++result_.leases;
      return absl::OkStatus();
    });
  }

  absl::Status TakeAuth() {
    AuthBackup auth;
    absl::Status status =
        reader_.ReadBucket(kAuthBucket, [&auth](std::string_view key, std::string_view value) {
          if (key == kAuthEnabledKey) auth.enabled = value == std::string_view("\1", 1);
          if (key != kAuthRevisionKey) return absl::OkStatus();
          if (value.size() != sizeof(uint64_t)) return Damaged(kAuthBucket, "a revision");
          auth.revision = std::max<uint64_t>(1, LoadOrdered64(value.data()));
          return absl::OkStatus();
        });
    if (status.ok()) status = TakeNamed(kUserBucket, auth.users);
    if (status.ok()) status = TakeNamed(kRoleBucket, auth.roles);
    if (!status.ok()) return status;
    if (auth.revision == 1 && auth.users.empty() && auth.roles.empty()) return absl::OkStatus();
    sum_.AddAuth(auth);
    result_.users = auth.users.size();
    auth_ = std::move(auth);
    return absl::OkStatus();
  }

  template <typename Message>
  absl::Status TakeNamed(std::string_view bucket, std::vector<Message>& named) {
    return reader_.ReadBucket(bucket, [&](std::string_view key, std::string_view value) {
      Message& message = named.emplace_back();
      const bool fits = Parse(value, message) && message.name() == key;
      return fits ? absl::OkStatus() : Damaged(bucket, "records keyed by their names");
    });
  }

  absl::Status TakeAlarms() {
    size_t alarms = 0;
    absl::Status status = reader_.ReadBucket(kAlarmBucket, [&](auto, auto) {
      ++alarms;
      return absl::OkStatus();
    });
    if (alarms > 0) {
      result_.notes.push_back(fmt::format(
          "{} alarm(s) of the old cluster were not restored: the new members raise their own",
          alarms));
    }
    return status;
  }

  absl::StatusOr<LoadedHistory> TakeKeys() {
    const auto read = [this](HistorySource::Visit visit) {
      last_change_ = {};
      return reader_.ReadBucket(kKeyBucket, [&](std::string_view key, std::string_view value) {
        return TakeChange(key, value, visit);
      });
    };
    return LoadHistory({.read = read,
                        .has_lease = [this](int64_t id) { return leases_.contains(id); },
                        .compaction = compaction_,
                        .sum = sum_,
                        .bytes = reader_.size_bytes(),
                        .sort_bytes = options_.sort_bytes,
                        .progress = options_.progress},
                       loader_);
  }

  absl::Status TakeChange(std::string_view key, std::string_view value,
                          HistorySource::Visit visit) {
    const std::optional<RevisionKey> at = ParseRevisionKey(key);
    if (!at || !IsRevision(at->revision)) return Damaged(kKeyBucket, "revisions as keys");
    const Revision revision = at->revision;
    // `backup restore` or etcdutl has raised the revision.
    if (value.empty()) {
      raised_to_ = revision.main;
      return absl::OkStatus();
    }
    // The keys of a put and a delete differ even if their revision is the same.
    if (revision <= std::exchange(last_change_, revision)) {
      return Damaged(kKeyBucket,
                     fmt::format("one change at revision {}.{}", revision.main, revision.sub));
    }
    const bool parses = Parse(value, record_) && !record_.key().empty();
    const bool counts = at->is_delete ||
                        (record_.mod_revision() == revision.main && record_.create_revision() > 0 &&
                         record_.create_revision() <= revision.main && record_.version() > 0);
    if (!parses || !counts) {
      return Damaged(kKeyBucket, fmt::format("a change of a key at revision {}", revision.main));
    }
    EventView change;
    change.is_delete = at->is_delete;
    change.key = record_.key();
    if (!at->is_delete) change.record = RecordOf(revision, record_);
    change.record.mod = revision;
    return visit(change);
  }

  void TakeTree(StoreBuilder& builder, int64_t bump) {
    const absl::StatusOr<bool> enabled = builder.EnableTree(bump);
    result_.has_tree = enabled.value_or(false);
    if (result_.has_tree) result_.notes.emplace_back("The ZooKeeper tree was restored");
    if (enabled.ok()) return;
    result_.notes.push_back(fmt::format(
        "The keys that begin with \"zk.\" or \"zk/\" were restored as ordinary keys, because they "
        "are not a valid ZooKeeper tree: {}. ZooKeeper clients are not served until you delete "
        "them with `conclavectl del zk. zk0`",
        MessageOf(enabled.status())));
  }

  static bool IsRevision(const Revision& revision) {
    return revision.main > 0 && revision.main <= kRestoredRevisionMax && revision.sub >= 0 &&
           revision.sub <= std::numeric_limits<uint32_t>::max();
  }

  BoltReader& reader_;
  const RestoreOptions& options_;
  EngineLoader& loader_;
  std::optional<std::string> predecessor_;
  BackupCompaction compaction_;
  std::map<int64_t, int64_t> leases_;  // their TTLs
  std::optional<AuthBackup> auth_;
  BuiltSum sum_;
  mvccpb::KeyValue record_;
  Revision last_change_;
  int64_t raised_to_ = 0;
  bool names_cluster_ = false;
  RestoredStore result_;
};

}  // namespace

absl::StatusOr<RestoredStore> RestoreStore(BoltReader& reader, const RestoreOptions& options,
                                           EngineLoader& loader) {
  return Restoration(reader, options, loader).Run();
}

}  // namespace conclave::kv
