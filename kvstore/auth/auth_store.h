// Users, roles and what they may do with which keys (etcd-v3-security.md sections 3 to 6).
// Replicated: changed by commands, part of the state's hash and of snapshots. Owned by Store; apply
// lane. Knows no passwords, only their hashes, and no tokens: those are each member's own.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "kvstore/auth/key_set.h"
#include "kvstore/engine/engine.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/principal.h"
#include "kvstore/proto/auth_change.pb.h"

namespace conclave::kv {

// Without this user nobody can be asked for, and with this role one may do everything.
inline constexpr std::string_view kRootUser = "root";
inline constexpr std::string_view kRootRole = "root";

// Told of what concerns tokens, on every member, when it is applied there.
class SignInObserver {
 public:
  virtual ~SignInObserver() = default;
  virtual void OnSignedIn(std::string_view token, std::string_view user) = 0;
  // The user was removed, or has another password.
  virtual void OnSignedOut(std::string_view user) = 0;
  // Users are not asked for any more, or another state has taken the place of this one.
  virtual void OnAllSignedOut() = 0;
};

// All users and roles as a backup has them, hashes of passwords included.
struct AuthBackup {
  bool enabled = false;
  uint64_t revision = 1;
  std::vector<authpb::User> users;  // no name twice, and none empty; likewise
  std::vector<authpb::Role> roles;
};

class AuthStore {
 public:
  // Reads what the engine holds, in place of what was here. DataLoss if it is damaged.
  absl::Status Load(const Engine& engine);
  // May be null; must outlive the store otherwise.
  void SetObserver(SignInObserver* observer) { observer_ = observer; }

  // ---- Apply. ----

  // Carries out a change, of the log entry at `index`. Errors are of the errors table and leave
  // everything as it was. `token`, unless null, gets that of a sign-in.
  absl::Status Apply(const conclavepb::AuthChange& change, uint64_t index, WriteBatch& batch,
                     std::string* token);
  // Takes over what another store had, except for permissions that grant nothing in etcd. Requires
  // that there is nothing here.
  void Restore(const AuthBackup& backup, WriteBatch& batch);
  // Raises the store to format 9, which earlier releases cannot apply entries to: request ids are
  // scoped to users from now on. Also drops the permissions that Restore drops, because earlier
  // releases kept them. Does nothing if the store has never had users, or is upgraded already.
  void Upgrade(WriteBatch& batch);
  // Does the same for `format`, which is 9 or later, even if the store has never had users.
  void UpgradeTo(std::string_view format, WriteBatch& batch);

  // ---- Reads. ----

  // Whether callers are asked who they are. Off until somebody switches it on.
  bool enabled() const { return enabled_; }
  // Returns true once Upgrade has taken effect.
  bool upgraded() const { return upgraded_; }
  // From 1 on; rises with whatever may change what somebody may do.
  uint64_t revision() const { return revision_; }
  // Null if there is none of that name; good until the next change.
  const conclavepb::StoredUser* FindUser(std::string_view name) const;
  const authpb::Role* FindRole(std::string_view name) const;
  std::vector<std::string> UserNames() const;  // in order
  std::vector<std::string> RoleNames() const;
  // Returns how many permissions the role has for exactly this range. Only a role that was restored
  // from etcd can have several. Until Upgrade, a grant or revocation changes only the first.
  size_t CountPermissions(std::string_view role, std::string_view key,
                          std::string_view range_end) const;

  // ---- What somebody may do; everything while not enabled. Errors are of the errors table. ----

  // Any user who has signed in.
  absl::Status CheckUser(const Principal& principal) const;
  // Users with the role root.
  absl::Status CheckRoot(const Principal& principal) const;
  // Users who may read what the request reads, and write what it writes, in both branches.
  absl::Status CheckKeys(const Principal& principal, const RequestKeys& keys) const;
  // Users who may read all of these keys; of a lease, for example.
  absl::Status CheckReads(const Principal& principal,
                          const std::vector<std::string_view>& keys) const;
  // Users who may write all keys of the lease. Reads one key per permission, not all of them.
  absl::Status CheckLease(const Principal& principal, const Lessor& lessor, int64_t lease) const;
  // All keys that a user may read, to be looked at elsewhere.
  KeySet Reads(const Principal& principal) const { return RightsOf(principal.user).reads; }
  // May do everything: no keys need to be looked up to judge it.
  bool IsRoot(const Principal& principal) const;
  // Is a user that was granted the role.
  bool HasRole(const Principal& principal, std::string_view role) const;

 private:
  // What all roles of a user come to.
  struct Rights {
    bool root = false;
    KeySet reads;
    KeySet writes;
  };

  absl::Status Change(const conclavepb::AuthChange& change, WriteBatch& batch);
  absl::Status Enable(WriteBatch& batch);
  absl::Status Disable(WriteBatch& batch);
  absl::Status AddUser(const etcdserverpb::AuthUserAddRequest& request, WriteBatch& batch);
  absl::Status DeleteUser(const std::string& name, WriteBatch& batch);
  absl::Status ChangePassword(const conclavepb::PasswordChange& request, WriteBatch& batch);
  absl::Status GrantRole(const std::string& user, const std::string& role, WriteBatch& batch);
  absl::Status RevokeRole(const std::string& user, const std::string& role, WriteBatch& batch);
  absl::Status AddRole(const std::string& name, WriteBatch& batch);
  absl::Status DeleteRole(const std::string& name, WriteBatch& batch);
  absl::Status GrantPermission(const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                               WriteBatch& batch);
  absl::Status RevokePermission(const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                                WriteBatch& batch);
  absl::Status CheckSignIn(const conclavepb::SignIn& sign_in) const;

  void Keep(const conclavepb::StoredUser& user, WriteBatch& batch);
  void Keep(const authpb::Role& role, WriteBatch& batch);
  void KeepState(WriteBatch& batch) const;
  // What was judged by before does not hold any more.
  void NextRevision(WriteBatch& batch);

  // The principal is a user that is still the same; null, with the reason, if not.
  absl::Status CheckIdentity(const Principal& principal) const;
  const Rights& RightsOf(std::string_view user) const;

  bool enabled_ = false;
  bool upgraded_ = false;
  uint64_t revision_ = 1;
  std::map<std::string, conclavepb::StoredUser, std::less<>> users_;
  std::map<std::string, authpb::Role, std::less<>> roles_;
  mutable absl::flat_hash_map<std::string, Rights> rights_;  // of those who were judged lately
  SignInObserver* observer_ = nullptr;
};

}  // namespace conclave::kv
