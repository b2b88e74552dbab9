#include "kvstore/backup/restore_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/text.h"
#include "kvstore/backup/etcd_buckets.h"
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
  Restoration(BoltReader& reader, const RestoreOptions& options, Engine* engine)
      : reader_(reader), options_(options), engine_(*engine), builder_(engine, options.position) {}

  absl::StatusOr<RestoredStore> Run() {
    absl::Status status = CheckIsStore(reader_);
    // Keys last: what they mean depends on the rest.
    if (status.ok()) status = TakeCompaction();
    if (status.ok()) status = TakeLeases();
    if (status.ok()) status = TakeAuth();
    if (status.ok()) status = TakeAlarms();
    if (status.ok()) status = TakeKeys();
    if (status.ok()) status = engine_.CheckSpace();
    if (!status.ok()) return status;
    const int64_t bump = options_.clock ? BumpByClock(*options_.clock) : options_.bump_revision;
    if (builder_.revision() > kRestoredRevisionMax - bump) {
      return absl::InvalidArgumentError(
          fmt::format("--bump-revision: expected {} at most, because the snapshot has revision {}",
                      kRestoredRevisionMax - builder_.revision(), builder_.revision()));
    }
    if (raised_to_ > 0) builder_.MarkRestored(raised_to_);
    TakeTree(bump);
    builder_.Finish(options_.members, bump);
    result_.revision = builder_.revision();
    result_.keys = builder_.keys();
    return std::move(result_);
  }

 private:
  int64_t BumpByClock(RestoreClock clock) {
    clock.source_knows_slow_clock = names_cluster_;
    const RaisedRevision raised = RevisionAfterRestore(builder_.revision(), clock);
    result_.warning = raised.warning;
    raised_to_ = raised.revision;
    return raised_to_ - builder_.revision();
  }

  absl::Status TakeCompaction() {
    std::optional<int64_t> scheduled;
    std::optional<int64_t> finished;
    const auto take = [&](std::string_view key, std::string_view value) {
      names_cluster_ |= key == kSourceClusterKey;
      if (key == kSourceHistoryKey) builder_.SetPredecessor(value);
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
    builder_.SetCompaction(
        {.revision = std::max(removed, scheduled.value_or(-1)), .removed = removed});
    return absl::OkStatus();
  }

  absl::Status TakeLeases() {
    return reader_.ReadBucket(kLeaseBucket, [this](std::string_view key, std::string_view value) {
      leasepb::Lease lease;
      if (key.size() != sizeof(uint64_t) || !Parse(value, lease) ||
          static_cast<uint64_t>(lease.id()) != LoadOrdered64(key.data())) {
        return Damaged(kLeaseBucket, "leases with their ids");
      }
      builder_.AddLease(lease.id(), lease.ttl());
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
    builder_.AddAuth(auth);
    result_.users = auth.users.size();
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

  absl::Status TakeKeys() {
    return reader_.ReadBucket(kKeyBucket, [this](std::string_view key, std::string_view value) {
      absl::Status status = TakeChange(key, value);
      // An engine that nobody waits for says so when its disk is full.
      return status.ok() ? engine_.CheckSpace() : status;
    });
  }

  absl::Status TakeChange(std::string_view key, std::string_view value) {
    const std::optional<RevisionKey> at = ParseRevisionKey(key);
    if (!at || !IsRevision(at->revision)) return Damaged(kKeyBucket, "revisions as keys");
    const Revision revision = at->revision;
    // `backup restore` or etcdutl has raised the revision.
    if (value.empty()) {
      raised_to_ = revision.main;
      builder_.Reach(raised_to_);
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
    if (at->is_delete) {
      builder_.Delete(revision, record_.key());
    } else {
      builder_.Put(revision, record_);
    }
    return absl::OkStatus();
  }

  void TakeTree(int64_t bump) {
    const absl::StatusOr<bool> enabled = builder_.EnableTree(bump);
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
  const Engine& engine_;
  StoreBuilder builder_;
  mvccpb::KeyValue record_;
  Revision last_change_;
  int64_t raised_to_ = 0;
  bool names_cluster_ = false;
  RestoredStore result_;
};

}  // namespace

absl::StatusOr<RestoredStore> RestoreStore(BoltReader& reader, const RestoreOptions& options,
                                           Engine* engine) {
  return Restoration(reader, options, engine).Run();
}

}  // namespace conclave::kv
