#include "server/bootstrap/data_dir.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/bootstrap/kept_copies.h"
#include "server/config/validate.h"

namespace conclave::server {
namespace {

// Names of marks. Whoever finds one of the first kind goes on as if there were nothing.
constexpr std::string_view kCreating = "creating";
constexpr std::string_view kRestoring = "restoring";

template <typename... Parts>
absl::Status Refuse(fmt::format_string<Parts...> format, Parts&&... parts) {
  return absl::FailedPreconditionError(fmt::format(format, std::forward<Parts>(parts)...));
}

// The disk's error, with the flag that led there.
absl::Status Under(std::string_view flag, const absl::Status& status) {
  if (status.ok()) return status;
  return absl::Status(
      status.code(),
      ToAbsl(fmt::format("--{}: {}: expected a directory that this process can read and write",
                         flag, MessageOf(status))));
}

// What is there although nobody put it there: mkfs makes lost+found, file servers and desktops keep
// hidden files of their own. No file of a member has such a name.
bool IsOfTheDisk(const std::string& name) { return name == "lost+found" || name.starts_with('.'); }

// The names in a directory, but for those of the disk; none if it is absent.
absl::StatusOr<std::vector<std::string>> ListIfThere(FileSystem& fs, const std::string& path) {
  absl::StatusOr<std::vector<std::string>> names = fs.List(path);
  if (absl::IsNotFound(names.status())) return std::vector<std::string>();
  if (names.ok()) std::erase_if(*names, IsOfTheDisk);
  return names;
}

// etcd keeps member/snap/db and member/wal/*.wal; our log has other names.
bool IsOfEtcd(FileSystem& fs, const std::string& member) {
  if (fs.Exists(member + "/snap/db")) return true;
  const absl::StatusOr<std::vector<std::string>> names = fs.List(member + "/wal");
  return names.ok() && fs.Exists(member + "/snap") &&
         std::any_of(names->begin(), names->end(),
                     [](const std::string& name) { return name.ends_with(".wal"); });
}

// Returns true if `directory` is the data directory of a member, or of an unfinished restore.
bool HoldsMember(FileSystem& fs, const std::filesystem::path& directory) {
  const auto path = [&directory](std::string_view name) {
    return (directory / name).lexically_normal().string();
  };
  if (fs.Exists(path("member/identity.json")) || fs.Exists(path("member/restoring"))) return true;
  // The service's user cannot look into a directory that root has restored.
  return fs.Exists(path("LOCK")) && absl::IsPermissionDenied(fs.List(path("member")).status());
}

// Returns a directory directly below `root` that holds a member.
std::optional<std::string> FindMemberBelow(FileSystem& fs, const std::string& root) {
  const absl::StatusOr<std::vector<std::string>> names = ListIfThere(fs, root);
  if (!names.ok()) return std::nullopt;  // locking the directory reports the cause
  for (const std::string& name : *names) {
    const std::filesystem::path child = std::filesystem::path(root) / name;
    if (HoldsMember(fs, child)) return child.string();
  }
  return std::nullopt;
}

// Returns a directory one level above or below `root` that holds a member. A restore and a start
// that disagree about --data-dir most often differ by that much.
std::optional<std::string> FindMemberNear(FileSystem& fs, const std::string& root) {
  std::filesystem::path parent = (std::filesystem::path(root) / "..").lexically_normal();
  if (!parent.has_filename()) parent = parent.parent_path();
  return HoldsMember(fs, parent) ? parent.string() : FindMemberBelow(fs, root);
}

std::string Describe(const Identity& identity) {
  return fmt::format("member {} ({}) of cluster {}", HexId(identity.member_id.value()),
                     identity.name, HexId(identity.cluster_id));
}

}  // namespace

DataDir::DataDir(FileSystem& fs, const ServerConfig& config, std::string_view mark)
    : fs_(fs),
      root_(config.data_dir),
      member_(root_ + "/member"),
      identity_path_(member_ + "/identity.json"),
      mark_path_(fmt::format("{}/{}", member_, mark)),
      db_(member_ + "/db"),
      wal_(config.wal_dir.empty() ? member_ + "/wal" : config.wal_dir),
      wal_is_apart_(!config.wal_dir.empty()) {}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(FileSystem& fs, const ServerConfig& config,
                                                       NewIdentity new_identity) {
  std::unique_ptr<DataDir> opened(new DataDir(fs, config, kCreating));
  if (IsOfEtcd(fs, opened->member_)) {
    return Refuse(
        "--data-dir: {} holds etcd data, which conclave cannot read: expected an empty directory "
        "or a conclave data directory; copy the keys from a running etcd with etcdctl make-mirror, "
        "or restore an etcd snapshot with conclavectl snapshot restore",
        opened->root_);
  }
  // Before anything is made, so that a mistyped setting leaves nothing behind.
  const bool has_data = fs.Exists(opened->identity_path_);
  if (!has_data && config.force_new_cluster && config.initial_cluster.size() > 1) {
    return Refuse(
        "--force-new-cluster: {} holds no member's data, so the new cluster would be empty; set "
        "--data-dir to the directory of the surviving member",
        opened->root_);
  }
  // With --join, the nodes decide together whether a cluster may be created.
  if (!has_data && config.join.empty() && config.initial_cluster_state == "new") {
    if (const std::optional<std::string> old = FindOldData(fs, config)) {
      return Refuse(
          "--data-dir: cannot start an empty cluster in {0}: {1} holds the data of a member; "
          "finish the restore, or to start empty, move {1} to another folder",
          opened->root_, *old);
    }
  }
  if (const std::optional<std::string> near = FindMemberNear(fs, opened->root_)) {
    if (!has_data && config.initial_cluster_state == "new") {
      return Refuse(
          "--data-dir: cannot start an empty cluster in {0}: {1} holds the data of a member, "
          "perhaps a restored one; to serve that data, restore into {0} or start with "
          "--data-dir={1}; to start empty, move {1}/member away",
          opened->root_, *near);
    }
    opened->warnings_.push_back(fmt::format(
        "--data-dir: this member uses {} and ignores the data in {}; if you restored a snapshot "
        "there, stop the member and restore into its data directory",
        opened->root_, *near));
  }
  absl::StatusOr<Identity> identity = Identity();
  if (!has_data) {
    HostNames names;
    if (absl::Status s = CheckInitialCluster(config, names); !s.ok()) return s;
    identity = new_identity();
    if (!identity.ok()) return identity.status();
  }
  if (absl::Status s = opened->MakeAndLock(); !s.ok()) return s;
  absl::Status status = has_data ? opened->Load(config) : opened->StartNew(*std::move(identity));
  if (!status.ok()) return status;
  return opened;
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::StartRestore(FileSystem& fs,
                                                               const ServerConfig& config,
                                                               std::string_view origin) {
  HostNames names;
  if (absl::Status s = CheckInitialCluster(config, names); !s.ok()) return s;
  absl::StatusOr<Identity> identity = InitialIdentity(config);
  if (!identity.ok()) return identity.status();
  identity->cluster_id = RestoredClusterId(identity->members, origin);
  return StartRestore(fs, config, *std::move(identity));
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::StartRestore(FileSystem& fs,
                                                               const ServerConfig& config,
                                                               Identity identity) {
  std::unique_ptr<DataDir> opened(new DataDir(fs, config, kRestoring));
  if (fs.Exists(opened->identity_path_) || IsOfEtcd(fs, opened->member_)) {
    return Refuse(
        "--data-dir: {} is not empty, it holds a member's data: expected an empty or nonexistent "
        "directory",
        opened->root_);
  }
  if (const std::optional<std::string> below = FindMemberBelow(fs, opened->root_)) {
    return Refuse(
        "--data-dir: cannot restore into {0}: it contains the data directory {1}, whose member "
        "would ignore the restored data; move {1} away and restore with --data-dir={1}",
        opened->root_, *below);
  }
  absl::Status status = opened->MakeAndLock();
  if (status.ok()) status = opened->StartNew(std::move(identity));
  if (!status.ok()) return status;
  return opened;
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Reserve(FileSystem& fs,
                                                          const ServerConfig& config) {
  DataDir earlier(fs, config, kRestoring);
  const bool restore_interrupted = !config.bootstrap_from.empty() && fs.Exists(earlier.mark_path_);
  if (HasRemovedCopy(fs, config)) {
    // MoveAside may have been interrupted.
    absl::Status status = earlier.MakeAndLock();
    if (status.ok()) status = earlier.MoveWalAside();
    if (!status.ok()) return status;
    earlier.lock_.reset();
  }
  absl::StatusOr<std::unique_ptr<DataDir>> opened =
      restore_interrupted ? StartRestore(fs, config, Identity())
                          : Open(fs, config, [] { return absl::StatusOr<Identity>(Identity()); });
  if (!opened.ok()) return opened;
  if (absl::Status status = (*opened)->Abandon(); !status.ok()) return status;
  return opened;
}

absl::Status DataDir::MoveAside(FileSystem& fs, const ServerConfig& config) {
  DataDir directory(fs, config, kCreating);
  absl::Status status = directory.MakeAndLock();
  if (!status.ok()) return status;
  status = RetireLatestCopy(fs, config);
  if (status.ok()) status = fs.Rename(directory.member_, directory.root_ + kRemovedCopy);
  if (status.ok()) status = fs.SyncDirectory(directory.root_);
  return status.ok() ? directory.MoveWalAside() : Under("data-dir", status);
}

// A separate WAL may be on another file system, so its copy stays there.
absl::Status DataDir::MoveWalAside() {
  if (!wal_is_apart_ || fs_.Exists(member_)) return absl::OkStatus();
  const absl::StatusOr<std::vector<std::string>> names = ListIfThere(fs_, wal_);
  if (!names.ok()) return Under("wal-dir", names.status());
  const std::string copy = wal_ + kRemovedWalCopy;
  absl::Status status = fs_.CreateDirectory(copy);
  for (const std::string& name : *names) {
    if (!status.ok()) break;
    status = fs_.Rename(fmt::format("{}/{}", wal_, name), fmt::format("{}/{}", copy, name));
  }
  // The new names must be durable before the removal of the old ones is.
  if (status.ok()) status = fs_.SyncDirectory(copy);
  if (status.ok()) status = fs_.SyncDirectory(wal_);
  return Under("wal-dir", status);
}

bool DataDir::HasRemovedCopy(FileSystem& fs, const ServerConfig& config) {
  return fs.Exists(config.data_dir + kRemovedCopy);
}

std::optional<std::string> DataDir::FindOldData(FileSystem& fs, const ServerConfig& config) {
  std::filesystem::path root = std::filesystem::path(config.data_dir).lexically_normal();
  if (!root.has_filename()) root = root.parent_path();
  const std::string prefix = root.filename().string() + ".old-";
  const absl::StatusOr<std::vector<std::string>> names = fs.List(DirectoryOf(root.string()));
  if (!names.ok()) return std::nullopt;  // a new installation may have no such directory yet
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    const std::filesystem::path folder = root.parent_path() / *name;
    if (name->starts_with(prefix) && HoldsMember(fs, folder)) return folder.string();
  }
  return std::nullopt;
}

absl::Status DataDir::ChangeClusterId(uint64_t cluster_id) {
  if (identity_.original_cluster_id == 0) identity_.original_cluster_id = identity_.cluster_id;
  identity_.cluster_id = cluster_id;
  return Under("data-dir", ReplaceFile(fs_, identity_path_, EncodeIdentity(identity_)));
}

absl::Status DataDir::MakeAndLock() {
  if (absl::Status s = fs_.CreateDirectory(root_); !s.ok()) {
    return Refuse("--data-dir: {}: expected a directory that this process can create and write",
                  MessageOf(s));
  }
  absl::StatusOr<std::unique_ptr<DirectoryLock>> lock = fs_.Lock(root_);
  if (absl::IsFailedPrecondition(lock.status())) {
    return Refuse(
        "--data-dir: {} is in use by another process: expected one directory per member; stop the "
        "other process, or choose another directory",
        root_);
  }
  if (!lock.ok()) return Under("data-dir", lock.status());
  lock_ = *std::move(lock);
  return absl::OkStatus();
}

bool DataDir::HasMember(FileSystem& fs, const ServerConfig& config) {
  return fs.Exists(DataDir(fs, config, kCreating).identity_path_);
}

absl::Status DataDir::Load(const ServerConfig& config) {
  const absl::StatusOr<std::string> text = ReadFile(fs_, identity_path_);
  if (!text.ok()) return Under("data-dir", text.status());
  absl::StatusOr<Identity> stored = DecodeIdentity(*text);
  if (!stored.ok()) {
    return absl::DataLossError(fmt::format(
        "--data-dir: {} {}: expected the file as conclave wrote it; restore it from a copy, or "
        "replace the member: {}",
        identity_path_, MessageOf(stored.status()),
        config.join.empty() ? "etcdctl member remove, empty the directory, etcdctl member add"
                            : "move the directory away, and restart the node"));
  }
  if (absl::Status status = CheckOwner(config, *stored); !status.ok()) return status;
  if (stored->name != config.name) {
    // As in etcd, a member may be renamed; its id is what it is known by.
    warnings_.push_back(fmt::format("--name: {} was called {} when its data directory was created",
                                    config.name, stored->name));
    stored->name = config.name;
  }
  identity_ = *std::move(stored);
  for (const std::string_view mark : {kCreating, kRestoring}) {
    const std::string path = fmt::format("{}/{}", member_, mark);
    if (!fs_.Exists(path)) continue;
    // The process ended in the last steps of Commit: perhaps before the name was durable.
    if (absl::Status s = Under("data-dir", fs_.SyncDirectory(member_)); !s.ok()) return s;
    if (absl::Status s = Under("data-dir", fs_.Remove(path)); !s.ok()) return s;
  }
  return absl::OkStatus();
}

// The initial-* settings are ignored when there is data (etcd-v3-behaviour.md section 9.3): members
// come, go and move, and whoever restarts one may write down the cluster as it is now. But a user
// who gives a new member the directory of another has mixed up directories.
absl::Status DataDir::CheckOwner(const ServerConfig& config, const Identity& stored) {
  const bool starts_anew =
      config.IsGiven("initial-cluster") && config.initial_cluster_state == "new";
  if (!starts_anew || stored.joined()) return absl::OkStatus();
  // One that was renamed may be in it by its old name only.
  const absl::StatusOr<Identity> configured = InitialIdentity(config);
  if (configured.ok() && configured->member_id == stored.member_id &&
      configured->cluster_id == InitialClusterId(stored.members)) {
    return absl::OkStatus();
  }
  // A restore with only --data-dir makes a cluster of one member, with a default name and URL.
  const bool restored_alone = IsRestored(stored) && stored.members.size() == 1;
  if (!configured.ok() || configured->member_id == stored.member_id || config.name == stored.name ||
      restored_alone) {
    warnings_.push_back(fmt::format(
        "--initial-cluster: ignored, because --data-dir has the data of {}", Describe(stored)));
    return absl::OkStatus();
  }
  return Refuse(
      "--data-dir: {} belongs to {}, but --initial-cluster describes {}: expected a separate "
      "directory for each member; use another directory, or omit --initial-cluster to restart the "
      "stored member",
      root_, Describe(stored), Describe(*configured));
}

absl::Status DataDir::StartOver(Identity identity) {
  CHECK(!is_new_);
  // With the mark and without the identity, it is an interrupted creation, also after a crash here.
  if (absl::Status s = Under("data-dir", ReplaceFile(fs_, mark_path_, wal_)); !s.ok()) {
    return s;
  }
  if (absl::Status s = Under("data-dir", fs_.Remove(identity_path_)); !s.ok()) return s;
  if (absl::Status s = Under("data-dir", fs_.SyncDirectory(member_)); !s.ok()) return s;
  return StartNew(std::move(identity));
}

absl::Status DataDir::StartNew(Identity identity) {
  if (absl::Status status = RemoveRemains(); !status.ok()) return status;

  if (absl::Status s = Under("data-dir", fs_.CreateDirectory(member_)); !s.ok()) return s;
  if (absl::Status s = Under("data-dir", ReplaceFile(fs_, mark_path_, wal_)); !s.ok()) {
    return s;
  }
  if (absl::Status s = Under("data-dir", fs_.CreateDirectory(db_)); !s.ok()) return s;
  identity_ = std::move(identity);
  is_new_ = true;
  return absl::OkStatus();
}

// Clears away what an interrupted creation left, but for its mark: a crash in here is one more
// interruption. Without the mark, whatever is there may be somebody's only copy.
absl::Status DataDir::RemoveRemains() {
  const bool interrupted = fs_.Exists(mark_path_);
  const absl::StatusOr<std::vector<std::string>> names = ListIfThere(fs_, member_);
  if (!names.ok()) return Under("data-dir", names.status());
  const bool mark_begun =
      names->size() == 1 && member_ + "/" + names->front() == mark_path_ + ".tmp";
  if (!interrupted && fs_.Exists(fmt::format("{}/{}", member_, kRestoring))) {
    return Refuse("--data-dir: a restore into {} was interrupted; run the restore again", root_);
  }
  if (!interrupted && !mark_begun && !names->empty()) {
    return Refuse(
        "--data-dir: {} has files but no identity.json: expected an empty directory or a conclave "
        "data directory; restore identity.json from a copy, or move the files away",
        member_);
  }
  if (wal_is_apart_) {
    // The directory itself stays: it may be where a disk is mounted.
    const absl::StatusOr<std::vector<std::string>> segments = ListIfThere(fs_, wal_);
    if (!segments.ok()) return Under("wal-dir", segments.status());
    const bool ours = interrupted && ReadFile(fs_, mark_path_).value_or("") == wal_;
    if (!ours && !segments->empty()) {
      return Refuse(
          "--wal-dir: {} is not empty: expected an empty directory for a new member, but it has "
          "{}; move the files away if they are no longer needed, or set the --data-dir that "
          "belongs to them",
          wal_, segments->front());
    }
    for (const std::string& segment : *segments) {
      if (absl::Status s = Under("wal-dir", fs_.Remove(wal_ + "/" + segment)); !s.ok()) return s;
    }
  }
  if (absl::Status s = Under("data-dir", fs_.RemoveTree(member_ + "/wal")); !s.ok()) return s;
  return Under("data-dir", fs_.RemoveTree(db_));
}

absl::Status DataDir::Abandon() {
  CHECK(is_new_);
  if (absl::Status s = RemoveRemains(); !s.ok()) return s;
  // A file that outlives the mark would make every later start fail, so the mark goes last.
  const std::string unfinished = identity_path_ + ".tmp";
  absl::Status status = fs_.Exists(unfinished) ? fs_.Remove(unfinished) : absl::OkStatus();
  if (status.ok() && fs_.Exists(wal_)) status = fs_.SyncDirectory(wal_);
  if (status.ok()) status = fs_.SyncDirectory(member_);
  return Under("data-dir", status.ok() ? fs_.Remove(mark_path_) : status);
}

absl::Status DataDir::Commit() {
  CHECK(is_new_);
  if (absl::Status s =
          Under("data-dir", ReplaceFile(fs_, identity_path_, EncodeIdentity(identity_)));
      !s.ok()) {
    return s;
  }
  is_new_ = false;
  return Under("data-dir", fs_.Remove(mark_path_));
}

}  // namespace conclave::server
