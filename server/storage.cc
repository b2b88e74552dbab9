#include "server/storage.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/net/descriptors.h"
#include "base/posix_clock.h"
#include "base/random.h"
#include "base/text.h"
#include "kvstore/cluster_history.h"
#include "kvstore/engine/leveldb_home.h"
#include "raft/wal/reserve.h"
#include "server/config/join_flags.h"
#include "server/config/same_urls.h"
#include "server/membership/startup/data_marks.h"
#include "server/membership/startup/history_guard.h"
#include "server/membership/startup/new_cluster.h"
#include "server/membership/startup/stored_membership.h"
#include "server/offline_store.h"

namespace conclave::server {

namespace {

constexpr uint64_t kRoomToOpen = 1 << 20;

absl::Status OpenLog(FileSystem& fs, Executor* lane, Storage& storage) {
  const raft::WalOptions options = WalOptionsOf(*storage.data_dir);
  if (storage.data_dir->is_new()) {
    const raft::Configuration initial = InitialConfiguration(storage.data_dir->identity());
    if (absl::Status s = raft::Wal::Create(fs, options, initial); !s.ok()) return s;
    if (absl::Status s = storage.data_dir->Commit(); !s.ok()) return s;
  }
  absl::Status status = storage.member.OpenWal(options, &fs, lane);
  if (absl::IsNotFound(status)) {
    return absl::NotFoundError(fmt::format(
        "cannot open the WAL: {}; check --wal-dir, or if the WAL is lost, move the data directory "
        "away and replace this member",
        MessageOf(status)));
  }
  if (!status.ok()) return status;
  if (storage.member.log.torn_tail) {
    storage.notes.push_back("truncated an unfinished write at the end of the WAL");
  }
  if (const std::string& damage = storage.member.log.damage; !damage.empty()) {
    storage.notes.push_back(fmt::format("the WAL is corrupt, so check the disk: {}", damage));
  }
  return absl::OkStatus();
}

// Whether the member has never voted nor heard of an entry.
bool HoldsNothing(const raft::WalContents& log) {
  return log.hard_state == raft::HardState() && log.entries.empty() && log.damage.empty() &&
         log.snapshot_index == raft::LogIndex(0) && log.lost_through == raft::LogIndex(0);
}

// A member that was started as one of a new cluster while nobody could tell it that there is one
// has made itself a directory in which it can join none. It is told so now, and once its flag is
// corrected it starts over.
absl::Status JoinIfMisled(FileSystem& fs, const ServerConfig& config, const IdentitySource& source,
                          Executor* lane, Storage& storage) {
  const Identity made_as = storage.data_dir->identity();
  const bool alone = config.initial_cluster.size() < 2 || config.force_new_cluster;
  if (alone || made_as.joined() || !HoldsNothing(storage.member.log)) return absl::OkStatus();
  absl::StatusOr<Identity> identity = source.of_misled(made_as);
  if (!identity.ok()) return identity.status();
  if (identity->cluster_id == made_as.cluster_id) return absl::OkStatus();
  storage.notes.push_back(
      fmt::format("--data-dir: {} was created for cluster {}, which never had a leader; "
                  "reinitialized it for cluster {}",
                  config.data_dir, HexId(made_as.cluster_id), HexId(identity->cluster_id)));
  CloseLog(fs, std::move(storage.member.wal));
  absl::Status status = storage.data_dir->StartOver(*std::move(identity));
  return status.ok() ? OpenLog(fs, lane, storage) : status;
}

// An engine writes some KiB when it is opened. What the log has in reserve for a full disk serves
// that, too; it is made anew as soon as there is room.
bool MakeRoomForEngine(FileSystem& fs, const DataDir& data_dir) {
  const absl::StatusOr<uint64_t> free = fs.FreeBytes(data_dir.db());
  return free.ok() && *free < kRoomToOpen && raft::GiveUpReserve(fs, data_dir.wal()).ok();
}

kv::StoreOptions StoreOptionsOf(const ServerConfig& config, uint64_t seed) {
  kv::StoreOptions options;
  options.seed = seed;
  options.watch.response_bytes_max = static_cast<size_t>(config.max_request_bytes) + (512 << 10);
  if (config.watch_progress_notify_interval > Duration::zero()) {
    options.watch.progress_interval = config.watch_progress_notify_interval;
  }
  if (config.compaction_batch_limit > 0) {
    options.compaction_batch = static_cast<size_t>(config.compaction_batch_limit);
  }
  return options;
}

absl::Status OpenStore(FileSystem& fs, const kv::StoreOptions& store, Storage& storage) {
  const DescriptorPlan descriptors = DescriptorsOfThisProcess();
  if (!descriptors.ample) {
    storage.notes.push_back(
        fmt::format("the process may open only {} files: expected 1,024 or more for the store; "
                    "raise the limit (LimitNOFILE in systemd, or ulimit -n)",
                    descriptors.limit));
  }
  kv::LevelDbOptions options = kv::StoreEngineOptions();
  options.open_files_max = descriptors.tables_max;
  options.open_value_files_max = descriptors.value_files_max;
  storage.member.engine_home = kv::NewLevelDbHome(&fs, storage.data_dir->db(), options);
  const StorageOptions opening{.wal = WalOptionsOf(*storage.data_dir),
                               .store = store,
                               .initial_members = InitialMembers(storage.data_dir->identity())};
  MemberStorage& member = storage.member;
  absl::Status status = member.OpenStore(opening);
  if (member.engine == nullptr && MakeRoomForEngine(fs, *storage.data_dir)) {
    status = member.OpenStore(opening);
  }
  if (!member.repair_note.empty()) storage.notes.push_back(member.repair_note);
  return status;
}

// Replaces the log with that of a cluster without the other members. Returns false if this member
// is alone already. The mark lasts until the member has a new history (CheckNotInterrupted).
absl::StatusOr<bool> LeaveOthers(FileSystem& fs, const ServerConfig& config, Executor* lane,
                                 std::string_view flag, Storage& storage) {
  const Identity& identity = storage.data_dir->identity();
  absl::StatusOr<std::optional<raft::AppendTask>> task =
      TaskOfNewCluster(storage.member.recovered, *storage.member.store, identity.member_id);
  if (!task.ok()) {
    return absl::Status(task.status().code(),
                        fmt::format("{}: {}", flag, MessageOf(task.status())));
  }
  if (!task->has_value()) return false;
  const raft::RecoveredState& log = storage.member.recovered.core;
  storage.notes.push_back(
      fmt::format("{}: the new cluster has only this member's log, which ends at raft index "
                  "{}: if the member lagged behind, acknowledged writes after that index are lost",
                  flag, log.snapshot_index.value() + log.entries.size()));
  const std::string members =
      MembersBeforeRecovery(*storage.data_dir, storage.member).SerializeAsString();
  CloseLog(fs, std::move(storage.member.wal));
  absl::Status status =
      SetDataMark(fs, config, identity.cluster_id, DataMark::kRecovering, members);
  if (status.ok()) status = AppendToLog(fs, WalOptionsOf(*storage.data_dir), **task);
  if (status.ok()) status = OpenLog(fs, lane, storage);
  if (status.ok()) status = storage.member.RecoverLog(identity.member_id);
  if (!status.ok()) return status;
  return true;
}

absl::Status BeginNewHistory(uint64_t cluster_id, const PeerUrls& urls, uint64_t seed,
                             Storage& storage) {
  const ClusterHistory old = LoadHistory(*storage.data_dir, storage.member).history();
  return BeginHistory(*storage.member.file_system, *storage.data_dir,
                      NewHistory(old, cluster_id, Random(seed).Stream("history").Next(),
                                 PosixClock().WallMilliseconds(), urls));
}

// With an unchanged cluster ID, members that run with --join would learn that they were removed,
// and replace their data with this member's.
absl::Status ForceNewCluster(FileSystem& fs, const ServerConfig& config, Executor* lane,
                             uint64_t seed, Storage& storage) {
  const Identity& self = storage.data_dir->identity();
  if (self.managed ||
      HistoryOf(storage.member.recovered, *storage.member.store, self.member_id).has_roster) {
    return absl::FailedPreconditionError(
        fmt::format("--force-new-cluster: this cluster uses --join: expected --recover={} instead",
                    RecoverText(self.cluster_id, self.member_id.value())));
  }
  const PeerUrls urls = WithOtherSpellings(ToStrings(config.initial_advertise_peer_urls));
  const absl::StatusOr<bool> left = LeaveOthers(fs, config, lane, "--force-new-cluster", storage);
  if (!left.ok()) return left.status();
  const bool is_new = *left || HasDataMark(fs, config, self.cluster_id, DataMark::kRecovering);
  storage.notes.emplace_back(
      is_new ? "--force-new-cluster: all other members were permanently removed; remove the flag "
               "before the next start"
             : "--force-new-cluster: this member is already the only member of its cluster; remove "
               "the flag, or the next start will remove any members added in the meantime");
  if (is_new) {
    absl::Status status = BeginNewHistory(self.cluster_id, urls, seed, storage);
    if (!status.ok()) return status;
  }
  return ClearDataMarks(fs, config);
}

// The ID changes last, so that the flag still matches after a crash in between.
absl::Status RecoverCluster(FileSystem& fs, const ServerConfig& config, Executor* lane,
                            const PeerUrls& urls, uint64_t seed, Storage& storage) {
  absl::Status status = LeaveOthers(fs, config, lane, "--recover", storage).status();
  if (!status.ok()) return status;
  const absl::StatusOr<kv::RaisedRevision> raised =
      RaiseRecoveredStore(storage.member, WalOptionsOf(*storage.data_dir),
                          ClockOfSource(fs, config, config.data_dir + "/member"));
  if (!raised.ok()) return raised.status();
  if (!raised->warning.empty()) storage.notes.push_back("--recover: " + raised->warning);
  status = OpenLog(fs, lane, storage);
  if (status.ok()) status = OpenStore(fs, StoreOptionsOf(config, seed), storage);
  if (status.ok()) status = storage.member.RecoverLog(storage.data_dir->identity().member_id);
  const uint64_t cluster_id = Random(seed).Stream("recovered cluster").Next() | 1;
  if (status.ok()) status = BeginNewHistory(cluster_id, urls, seed, storage);
  if (status.ok()) status = storage.data_dir->ChangeClusterId(cluster_id);
  if (!status.ok()) return status;
  storage.notes.push_back(fmt::format(
      "--recover: this member now forms the new cluster {} at revision {}; the other members "
      "must start with empty data directories",
      HexId(cluster_id), raised->revision));
  return absl::OkStatus();
}

// The member would serve alone under its old history, and tell the other members that they were
// removed. They would then replace their data with this member's.
absl::Status CheckNotInterrupted(FileSystem& fs, const ServerConfig& config, const Identity& self) {
  if (!HasDataMark(fs, config, self.cluster_id, DataMark::kRecovering)) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "--data-dir: the recovery of {} was interrupted; to finish it, start again with {}; to keep "
      "the old cluster instead, move the directory away and replace this member",
      config.data_dir,
      self.managed || !config.join.empty()
          ? "--recover=" + RecoverText(self.cluster_id, self.member_id.value())
          : "--force-new-cluster"));
}

// Members that were each started alone would ignore the settings of a common cluster, and serve one
// cluster each.
absl::Status CheckNotStartedAlone(const ServerConfig& config, const Storage& storage) {
  const Identity& identity = storage.data_dir->identity();
  const MemberStorage& member = storage.member;
  if (identity.managed || member.recovered.state_lost) return absl::OkStatus();
  const MembershipHistory history = HistoryOf(member.recovered, *member.store, identity.member_id);
  if (config.replica && history.alone) {
    return absl::FailedPreconditionError(
        fmt::format("--data-dir: {0} holds a cluster of one member, which was started alone, so it "
                    "cannot become "
                    "a replica; if you do not need its data, remove {0}/member and start again",
                    config.data_dir));
  }
  const bool joins = config.cluster_size > 1 && history.alone && !history.has_roster;
  const bool listed = config.initial_cluster.size() > 1 && history.alone && !history.reconfigured;
  if (!joins && !listed) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "--data-dir: {0} holds a cluster of one member, which was started alone, but {1} describes a "
      "larger cluster; if you do not need its data, remove {0}/member{2} and start again; to keep "
      "the data of one machine, {3}",
      config.data_dir, joins ? "--cluster-size" : "--initial-cluster",
      config.wal_dir.empty() ? "" : " and the files in --wal-dir",
      joins ? "start it with --cluster-size=1, empty the others, and run conclavectl cluster resize"
            : "start it without --initial-cluster, empty the others, and add them with conclavectl "
              "member add"));
}

// A forced cluster keeps the ID of its source, and tells every old member that dials it that it was
// removed. A rehearsal of that would stop the source from the address of any of its members.
absl::Status CheckNotForcedElsewhere(const ServerConfig& config, const Storage& storage) {
  const ClusterHistory history = LoadHistory(*storage.data_dir, storage.member).history();
  const auto was_forced_at = [&history](const std::string& url) {
    return std::ranges::count(history.founded_at(), AddressHash(url)) != 0;
  };
  const raft::NodeId self = storage.data_dir->identity().member_id;
  if (!kv::Replaces(history, history.cluster_id()) || history.founded_at().empty() ||
      config.initial_cluster.size() < 2 ||
      std::ranges::any_of(ToStrings(config.initial_advertise_peer_urls), was_forced_at) ||
      !HistoryOf(storage.member.recovered, *storage.member.store, self).alone) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(fmt::format(
      "--data-dir: {} holds a cluster of one member, which --force-new-cluster has made at another "
      "address, but --initial-cluster describes a larger cluster; if that was a rehearsal, empty "
      "the directory; if the member has moved, start it without --initial-cluster",
      config.data_dir));
}

// A restore with only --data-dir makes a cluster of one member at a default URL. The member starts
// whatever its flags say, as in etcd, so the log must tell where they differ.
void WarnIfRestoredWithOtherFlags(const ServerConfig& config, Storage& storage) {
  const Identity& identity = storage.data_dir->identity();
  if (!IsRestored(identity) || identity.members.size() != 1) return;
  const std::vector<etcdserverpb::Member> members = storage.member.store->Members();
  if (members.size() != 1) return;
  if (config.initial_cluster.size() > 1) {
    storage.notes.push_back(fmt::format(
        "--initial-cluster lists {} members, but {} was restored as a cluster of one and does not "
        "replicate to them; add them with conclavectl member add, or restore every member with "
        "--initial-cluster",
        config.initial_cluster.size(), config.data_dir));
  }
  const auto& stored = members.front().peerurls();
  const std::vector<std::string> advertised = ToStrings(config.initial_advertise_peer_urls);
  if (!std::is_permutation(stored.begin(), stored.end(), advertised.begin(), advertised.end())) {
    storage.notes.push_back(fmt::format(
        "this member was restored with the peer URL {}; before you add members, run: conclavectl "
        "member update {} --peer-urls={}",
        fmt::join(stored, ","), HexId(identity.member_id), fmt::join(advertised, ",")));
  }
}

// One that knows it must not come back; its peers would only tell it so again.
absl::Status CheckNotRemoved(const ServerConfig& config, const Storage& storage) {
  const raft::NodeId member = storage.data_dir->identity().member_id;
  if (!storage.member.store->IsRemoved(member.value())) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("--data-dir: {} belongs to member {}, which was permanently removed from the "
                  "cluster: expected an empty directory; empty it and add the member again",
                  config.data_dir, HexId(member)));
}

}  // namespace

std::vector<etcdserverpb::Member> InitialMembers(const Identity& identity) {
  std::vector<etcdserverpb::Member> members;
  for (const InitialMember& initial : identity.members) {
    etcdserverpb::Member& member = members.emplace_back();
    member.set_id(initial.id.value());
    for (const std::string& url : initial.peer_urls) member.add_peerurls(url);
  }
  return members;
}

raft::Configuration InitialConfiguration(const Identity& identity) {
  raft::Configuration configuration;
  for (const InitialMember& member : identity.members) configuration.voters.push_back(member.id);
  return configuration;
}

raft::WalOptions WalOptionsOf(const DataDir& data_dir) {
  const Identity& identity = data_dir.identity();
  const uint64_t original = identity.original_cluster_id;
  return {.directory = data_dir.wal(),
          .cluster_id = original != 0 ? original : identity.cluster_id,
          .member = identity.member_id};
}

absl::StatusOr<Storage> OpenStorage(FileSystem& fs, const ServerConfig& config,
                                    const IdentitySource& identity, Executor* lane, uint64_t seed) {
  Storage storage;
  auto data_dir = DataDir::Open(fs, config, identity.of_new);
  if (!data_dir.ok()) return data_dir.status();
  storage.data_dir = *std::move(data_dir);
  storage.notes = storage.data_dir->warnings();
  absl::Status status = OpenLog(fs, lane, storage);
  if (status.ok()) status = JoinIfMisled(fs, config, identity, lane, storage);
  if (status.ok()) status = OpenStore(fs, StoreOptionsOf(config, seed), storage);
  if (!status.ok()) return status;
  status = CheckNotRemoved(config, storage);
  storage.removed = !status.ok() && !config.join.empty();
  if (storage.removed) return storage;
  if (status.ok()) status = storage.member.RecoverLog(storage.data_dir->identity().member_id);
  if (!status.ok()) return status;
  WarnIfRestoredWithOtherFlags(config, storage);
  const Identity& self = storage.data_dir->identity();
  if (config.recover == RecoverText(self.cluster_id, self.member_id.value())) {
    const absl::StatusOr<PeerUrls> urls = identity.check_recovery(storage);
    if (!urls.ok()) return urls.status();
    status = RecoverCluster(fs, config, lane, WithOtherSpellings(*urls), seed, storage);
  } else if (config.force_new_cluster) {
    status = ForceNewCluster(fs, config, lane, seed, storage);
  } else {
    status = CheckNotInterrupted(fs, config, self);
    status.Update(CheckNotStartedAlone(config, storage));
    status.Update(CheckNotForcedElsewhere(config, storage));
    if (!config.recover.empty()) {
      storage.notes.push_back(
          fmt::format("--recover: ignored, because this member is {}; remove the flag",
                      RecoverText(self.cluster_id, self.member_id.value())));
    }
  }
  if (!status.ok()) return status;
  if (storage.member.recovered.state_lost && !storage.member.engine_home->damaged()) {
    storage.notes.push_back(
        fmt::format("the store in {} is older than the WAL's first entry; fetching a snapshot from "
                    "another member",
                    storage.data_dir->db()));
  }
  return storage;
}

}  // namespace conclave::server
