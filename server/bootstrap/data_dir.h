// The data directory of a member: where things are in it, whose it is, and that nobody else uses
// it. Opened by main before anything is read; blocks, main thread. Layout:
//
//   <data-dir>/member/identity.json  written last: with it, the directory is complete
//   <data-dir>/member/last_members.json  whom the member knew last (last_members.h)
//   <data-dir>/member/history        the history that the data belongs to (history_file.h)
//   <data-dir>/member/creating       there while it is made: what a crash leaves is worthless
//   <data-dir>/member/restoring      likewise while it is made of a backup: no member starts on it
//   <data-dir>/member/wal/           the raft log, unless --wal-dir says otherwise
//   <data-dir>/member/db/            the state machine (kvstore/engine/leveldb_home.h)
//   <data-dir>/removed/              what was member/ when that member was removed, with --join
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"

namespace conclave::server {

class DataDir {
 public:
  // Who a member without data is, or why it must not start. May ask the other members and so take
  // seconds.
  using NewIdentity = absl::FunctionRef<absl::StatusOr<Identity>()>;

  // Locks the directory and finds out whose it is; makes a new one if it is absent or empty, or if
  // making it was interrupted. `config` is completed, and not kept. Errors are one line
  // that names the flag and what was expected: FailedPrecondition if another process has the
  // directory, if it belongs to another member, to etcd or to nobody known, or if a new cluster
  // would start one level above or below a member's data, or beside old data; InvalidArgument if a
  // new member's initial-* settings are wrong (validate.h); others are `new_identity`'s or the
  // disk's.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(FileSystem& fs, const ServerConfig& config,
                                                       NewIdentity new_identity);

  // Makes the directory of a new member whose state comes from a backup. It must be absent or
  // empty, or have been left behind by an earlier call. Until Commit no member starts on it.
  // `origin` is mixed into the cluster's id (RestoredClusterId). Errors as of Open.
  static absl::StatusOr<std::unique_ptr<DataDir>> StartRestore(FileSystem& fs,
                                                               const ServerConfig& config,
                                                               std::string_view origin);
  // Like the above, for a member whose identity is known already.
  static absl::StatusOr<std::unique_ptr<DataDir>> StartRestore(FileSystem& fs,
                                                               const ServerConfig& config,
                                                               Identity identity);
  // Checks that Open could create a member here, and locks the directory without creating one. A
  // node does this before it tells others that it is empty. Errors as of Open.
  static absl::StatusOr<std::unique_ptr<DataDir>> Reserve(FileSystem& fs,
                                                          const ServerConfig& config);

  // Moves the data of a member that its cluster has removed aside (kept_copies.h).
  // The directory must not be open, and is empty afterwards.
  static absl::Status MoveAside(FileSystem& fs, const ServerConfig& config);
  // Returns true if the directory has such a copy.
  static bool HasRemovedCopy(FileSystem& fs, const ServerConfig& config);
  // Returns a folder DATA_DIR.old-* that holds a member. The manual moves data aside to that name.
  static std::optional<std::string> FindOldData(FileSystem& fs, const ServerConfig& config);

  // Whether `config` leads to a member that has been made already.
  static bool HasMember(FileSystem& fs, const ServerConfig& config);

  // True until Commit if the directory is a new one: the caller first fills wal() and db().
  bool is_new() const { return is_new_; }
  // Makes a new directory the member's for good: everything in it must be durable already.
  absl::Status Commit();
  // Clears a new directory instead. Nothing in it may be open.
  absl::Status Abandon();
  // Makes the directory of a member that has never voted nor stored anything that of another, new
  // one. Nothing in it may be open.
  absl::Status StartOver(Identity identity);

  // Gives the member's cluster another ID, so that its former members are rejected as peers.
  absl::Status ChangeClusterId(uint64_t cluster_id);

  const Identity& identity() const { return identity_; }
  // One line each, to be logged.
  const std::vector<std::string>& warnings() const { return warnings_; }

  const std::string& member() const { return member_; }
  const std::string& wal() const { return wal_; }
  const std::string& db() const { return db_; }
  std::string last_members() const { return member_ + "/last_members.json"; }

 private:
  // `mark` is the name of the file that says that the directory is being made.
  DataDir(FileSystem& fs, const ServerConfig& config, std::string_view mark);

  absl::Status MakeAndLock();
  absl::Status Load(const ServerConfig& config);
  absl::Status CheckOwner(const ServerConfig& config, const Identity& stored);
  absl::Status StartNew(Identity identity);
  absl::Status RemoveRemains();
  absl::Status MoveWalAside();

  FileSystem& fs_;
  const std::string root_;
  const std::string member_;
  const std::string identity_path_;
  const std::string mark_path_;
  const std::string db_;
  const std::string wal_;
  const bool wal_is_apart_;
  std::unique_ptr<DirectoryLock> lock_;
  bool is_new_ = false;
  Identity identity_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::server
