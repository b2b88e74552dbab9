#include "server/bootstrap/kept_copies.h"

#include "base/seeded_bug.h"
#include "raft/replica/commit_marks_file.h"
#include "server/bootstrap/history_file.h"
#include "server/bootstrap/identity.h"

namespace conclave::server {
namespace {

bool HaveSameHistory(FileSystem& fs, const std::string& copy, const std::string& member) {
  const auto identity_in = [&fs](const std::string& folder) {
    return DecodeIdentity(ReadFile(fs, folder + "/identity.json").value_or(""));
  };
  const auto history_in = [&fs](const std::string& folder) {
    return ReadHistoryFile(fs, folder).value_or(peerpb::HistoryFile()).history().id();
  };
  const absl::StatusOr<Identity> old = identity_in(copy);
  const absl::StatusOr<Identity> current = identity_in(member);
  if (!old.ok() || !current.ok()) return false;
  if (old->cluster_id != current->cluster_id) return SEEDED_BUG(kOtherHistoryDeleted);
  if (MayHaveOtherCommits(fs, copy, member) && !SEEDED_BUG(kContradictedCopyDeleted)) return false;
  const uint64_t old_id = history_in(copy);
  const uint64_t current_id = history_in(member);
  // A cluster ID from --join is random, but etcd's flags give the same one to every history.
  return old_id == current_id || (old->managed && (old_id == 0 || current_id == 0));
}

absl::Status RenameIfThere(FileSystem& fs, const std::string& from, const std::string& to) {
  if (!fs.Exists(from)) return absl::OkStatus();
  const absl::Status status = fs.Rename(from, to);
  return status.ok() ? fs.SyncDirectory(DirectoryOf(to)) : status;
}

}  // namespace

// The copy is renamed first, because a half-deleted one could no longer be identified.
absl::Status DeleteRedundantCopy(FileSystem& fs, const ServerConfig& config) {
  const std::string copy = config.data_dir + kRemovedCopy;
  const std::string doomed = config.data_dir + "/.deleting";
  absl::Status status = fs.RemoveTree(doomed);
  if (!status.ok() || !HaveSameHistory(fs, copy, config.data_dir + "/member")) return status;
  if (!config.wal_dir.empty()) status = fs.RemoveTree(config.wal_dir + kRemovedWalCopy);
  if (status.ok()) status = RenameIfThere(fs, copy, doomed);
  return status.ok() ? fs.RemoveTree(doomed) : status;
}

// The WAL goes first, so that an attempt after a crash chooses the same number.
absl::Status RetireLatestCopy(FileSystem& fs, const ServerConfig& config) {
  absl::Status status = DeleteRedundantCopy(fs, config);
  const std::string copy = config.data_dir + kRemovedCopy;
  const std::string wal = config.wal_dir + kRemovedWalCopy;
  const bool has_wal = !config.wal_dir.empty() && fs.Exists(wal);
  std::string suffix = "-1";
  for (int n = 2; fs.Exists(copy + suffix) || (has_wal && fs.Exists(wal + suffix)); ++n) {
    suffix = "-" + std::to_string(n);
  }
  if (status.ok() && has_wal) status = RenameIfThere(fs, wal, wal + suffix);
  return status.ok() ? RenameIfThere(fs, copy, copy + suffix) : status;
}

std::vector<std::string> ListKeptCopies(FileSystem& fs, const ServerConfig& config) {
  std::vector<std::string> folders;
  const auto add = [&](const std::string& parent, const std::string& latest) {
    for (const std::string& name : fs.List(parent).value_or(std::vector<std::string>())) {
      const std::string path = "/" + name;
      if (path == latest || path.starts_with(latest + "-")) folders.push_back(parent + path);
    }
  };
  add(config.data_dir, kRemovedCopy);
  if (!config.wal_dir.empty()) add(config.wal_dir, kRemovedWalCopy);
  return folders;
}

}  // namespace conclave::server
