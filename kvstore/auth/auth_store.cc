#include "kvstore/auth/auth_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/command.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {
namespace {

using authpb::Permission;
using authpb::Role;
using conclavepb::AuthChange;
using conclavepb::StoredUser;

std::string KeyOf(std::string_view prefix, std::string_view name) {
  return std::string(prefix).append(name);
}

bool IsGranted(const StoredUser& user, std::string_view role) {
  return std::ranges::find(user.user().roles(), role) != user.user().roles().end();
}

// Of a grant: its keys are one key, or a range that has some.
bool IsRange(const Permission& permission) {
  const KeySpan span = KeySpan::Of(permission.key(), permission.range_end());
  return !permission.key().empty() && (span.single || span.unbounded || span.end > span.begin);
}

bool IsOf(const Permission& permission, std::string_view key, std::string_view range_end) {
  return permission.key() == key && permission.range_end() == range_end;
}

// Erases the role's permissions for exactly this range, from `first` on.
void EraseRange(Role& role, google::protobuf::RepeatedPtrField<Permission>::iterator first,
                std::string_view key, std::string_view range_end) {
  auto& permissions = *role.mutable_keypermission();
  const auto matches = [&](const Permission& each) { return IsOf(each, key, range_end); };
  permissions.erase(std::remove_if(first, permissions.end(), matches), permissions.end());
}

// Drops the permissions with an empty key or an unknown type. etcd can store them, and they grant
// nothing there, but would here. Returns true if there were any.
bool DropVoidPermissions(Role& role) {
  auto& permissions = *role.mutable_keypermission();
  const auto end = std::remove_if(permissions.begin(), permissions.end(), [](const Permission& p) {
    return p.key().empty() || !Permission::Type_IsValid(p.permtype());
  });
  if (end == permissions.end()) return false;
  permissions.erase(end, permissions.end());
  return true;
}

const std::string& NameOf(const StoredUser& user) { return user.user().name(); }
const std::string& NameOf(const Role& role) { return role.name(); }

// Reads the messages whose keys are `prefix` and their names.
template <typename Message, typename Map>
absl::Status LoadNamed(const Engine& engine, std::string_view prefix, std::string_view kind,
                       Map& named) {
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    Message message;
    const bool parses = ParseNested(it->value(), kNestedMax, message);
    if (!parses || NameOf(message) != it->key().substr(prefix.size())) {
      return CorruptEntry(kind, it->key(), "its name and its attributes");
    }
    named.emplace(NameOf(message), message);
  }
  return absl::OkStatus();
}

}  // namespace

// ---- What the engine holds. ----

absl::Status AuthStore::Load(const Engine& engine) {
  enabled_ = false;
  const std::optional<std::string> format = engine.Get(kFormatKey);
  upgraded_ = format == kFormatWithUserScopes || format == kFormatWithTree;
  revision_ = 1;
  users_.clear();
  roles_.clear();
  rights_.clear();
  if (observer_ != nullptr) observer_->OnAllSignedOut();
  const std::optional<std::string> state = engine.Get(kAuthKey);
  if (!state) return absl::OkStatus();
  ByteReader in(*state);
  enabled_ = in.Byte() != 0;
  revision_ = in.Fixed64();
  if (!in.finished()) return CorruptEntry("state", kAuthKey, "an enabled flag and a revision");
  absl::Status status = LoadNamed<StoredUser>(engine, kUserPrefix, "user", users_);
  if (status.ok()) status = LoadNamed<Role>(engine, kRolePrefix, "role", roles_);
  return status;
}

void AuthStore::Keep(const StoredUser& user, WriteBatch& batch) {
  batch.Put(KeyOf(kUserPrefix, NameOf(user)), user.SerializeAsString());
  users_.insert_or_assign(NameOf(user), user);
}

void AuthStore::Keep(const Role& role, WriteBatch& batch) {
  batch.Put(KeyOf(kRolePrefix, NameOf(role)), role.SerializeAsString());
  roles_.insert_or_assign(NameOf(role), role);
}

void AuthStore::KeepState(WriteBatch& batch) const {
  std::string state;
  PutByte(state, enabled_ ? 1 : 0);
  PutFixed64(state, revision_);
  batch.Put(kAuthKey, state);
}

void AuthStore::NextRevision(WriteBatch& batch) {
  ++revision_;
  if (!SEEDED_BUG(kOldRightsKept)) rights_.clear();
  KeepState(batch);
}

// ---- Changes. ----

absl::Status AuthStore::Apply(const AuthChange& change, uint64_t index, WriteBatch& batch,
                              std::string* token) {
  if (change.change_case() != AuthChange::kSignIn) return Change(change, batch);
  const conclavepb::SignIn& sign_in = change.sign_in();
  if (absl::Status status = CheckSignIn(sign_in); !status.ok()) return status;
  const std::string born = fmt::format("{}.{}", sign_in.token_prefix(), index);
  if (observer_ != nullptr) observer_->OnSignedIn(born, sign_in.user());
  if (token != nullptr) *token = born;
  return absl::OkStatus();
}

void AuthStore::Restore(const AuthBackup& backup, WriteBatch& batch) {
  CHECK(users_.empty() && roles_.empty());
  enabled_ = backup.enabled;
  revision_ = backup.revision;
  // By its revision others see that there are users.
  if (!backup.users.empty() || !backup.roles.empty()) revision_ = std::max<uint64_t>(revision_, 2);
  for (const authpb::User& user : backup.users) {
    StoredUser stored;
    stored.set_since(revision_);
    *stored.mutable_user() = user;
    Keep(stored, batch);
  }
  for (Role role : backup.roles) {
    DropVoidPermissions(role);
    Keep(role, batch);
  }
  KeepState(batch);
}

void AuthStore::Upgrade(WriteBatch& batch) {
  if (!upgraded_ && revision_ > 1) UpgradeTo(kFormatWithUserScopes, batch);
}

void AuthStore::UpgradeTo(std::string_view format, WriteBatch& batch) {
  upgraded_ = true;
  batch.Put(kFormatKey, format);
  for (const auto& [name, stored] : roles_) {
    Role role = stored;
    if (!DropVoidPermissions(role)) continue;
    Keep(role, batch);
    NextRevision(batch);
  }
}

absl::Status AuthStore::Change(const AuthChange& change, WriteBatch& batch) {
  switch (change.change_case()) {
    case AuthChange::kEnable:
      return Enable(batch);
    case AuthChange::kDisable:
      return Disable(batch);
    case AuthChange::kUserAdd:
      return AddUser(change.user_add(), batch);
    case AuthChange::kUserDelete:
      return DeleteUser(change.user_delete().name(), batch);
    case AuthChange::kUserChangePassword:
      return ChangePassword(change.user_change_password(), batch);
    case AuthChange::kUserGrantRole:
      return GrantRole(change.user_grant_role().user(), change.user_grant_role().role(), batch);
    case AuthChange::kUserRevokeRole:
      return RevokeRole(change.user_revoke_role().name(), change.user_revoke_role().role(), batch);
    case AuthChange::kRoleAdd:
      return AddRole(change.role_add().name(), batch);
    case AuthChange::kRoleDelete:
      return DeleteRole(change.role_delete().role(), batch);
    case AuthChange::kRoleGrantPermission:
      return GrantPermission(change.role_grant_permission(), batch);
    case AuthChange::kRoleRevokePermission:
      return RevokePermission(change.role_revoke_permission(), batch);
    case AuthChange::kSignIn:
    case AuthChange::CHANGE_NOT_SET:
      break;
  }
  return ErrInvalidAuthManagement();
}

absl::Status AuthStore::Enable(WriteBatch& batch) {
  const StoredUser* root = FindUser(kRootUser);
  if (root == nullptr) return ErrRootUserMissing();
  if (!IsGranted(*root, kRootRole)) return ErrRootRoleMissing();
  if (enabled_) return absl::OkStatus();
  enabled_ = true;
  KeepState(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::Disable(WriteBatch& batch) {
  if (!enabled_) return absl::OkStatus();
  enabled_ = false;
  NextRevision(batch);
  if (observer_ != nullptr) observer_->OnAllSignedOut();
  return absl::OkStatus();
}

absl::Status AuthStore::AddUser(const etcdserverpb::AuthUserAddRequest& request,
                                WriteBatch& batch) {
  if (request.name().empty()) return ErrUserNameEmpty();
  if (users_.contains(request.name())) return ErrUserExists();
  NextRevision(batch);
  StoredUser added;
  added.set_since(revision_);
  added.mutable_user()->set_name(request.name());
  *added.mutable_user()->mutable_options() = request.options();
  if (!request.options().no_password()) {
    added.mutable_user()->set_password(request.hashedpassword());
  }
  Keep(added, batch);
  return absl::OkStatus();
}

absl::Status AuthStore::DeleteUser(const std::string& name, WriteBatch& batch) {
  if (enabled_ && name == kRootUser) return ErrInvalidAuthManagement();
  if (users_.erase(name) == 0) return ErrUserNotFound();
  batch.Delete(KeyOf(kUserPrefix, name));
  NextRevision(batch);
  if (observer_ != nullptr) observer_->OnSignedOut(name);
  return absl::OkStatus();
}

absl::Status AuthStore::ChangePassword(const conclavepb::PasswordChange& request,
                                       WriteBatch& batch) {
  const StoredUser* found = FindUser(request.name());
  if (found == nullptr) return ErrUserNotFound();
  NextRevision(batch);
  StoredUser changed = *found;
  changed.set_since(revision_);
  if (!changed.user().options().no_password()) {
    changed.mutable_user()->set_password(request.hashedpassword());
  }
  Keep(changed, batch);
  if (observer_ != nullptr) observer_->OnSignedOut(request.name());
  return absl::OkStatus();
}

absl::Status AuthStore::GrantRole(const std::string& user, const std::string& role,
                                  WriteBatch& batch) {
  const StoredUser* found = FindUser(user);
  if (found == nullptr) return ErrUserNotFound();
  if (role != kRootRole && !roles_.contains(role)) return ErrRoleNotFound();
  if (IsGranted(*found, role)) return absl::OkStatus();
  StoredUser changed = *found;
  auto& roles = *changed.mutable_user()->mutable_roles();
  roles.Add()->assign(role);
  std::ranges::sort(roles);
  Keep(changed, batch);
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::RevokeRole(const std::string& user, const std::string& role,
                                   WriteBatch& batch) {
  if (enabled_ && user == kRootUser && role == kRootRole) return ErrInvalidAuthManagement();
  const StoredUser* found = FindUser(user);
  if (found == nullptr) return ErrUserNotFound();
  if (!IsGranted(*found, role)) return ErrRoleNotGranted();
  StoredUser changed = *found;
  auto& roles = *changed.mutable_user()->mutable_roles();
  roles.erase(std::ranges::find(roles, role));
  Keep(changed, batch);
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::AddRole(const std::string& name, WriteBatch& batch) {
  if (name.empty()) return ErrRoleNameEmpty();
  if (roles_.contains(name)) return ErrRoleExists();
  Role added;
  added.set_name(name);
  Keep(added, batch);
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::DeleteRole(const std::string& name, WriteBatch& batch) {
  if (enabled_ && name == kRootRole) return ErrInvalidAuthManagement();
  if (roles_.erase(name) == 0) return ErrRoleNotFound();
  batch.Delete(KeyOf(kRolePrefix, name));
  for (const auto& [user, stored] : users_) {
    if (!IsGranted(stored, name)) continue;
    StoredUser changed = stored;
    auto& roles = *changed.mutable_user()->mutable_roles();
    roles.erase(std::ranges::find(roles, name));
    Keep(changed, batch);
  }
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::GrantPermission(const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                                        WriteBatch& batch) {
  if (!request.has_perm()) return ErrPermissionNotGiven();
  const Permission& granted = request.perm();
  if (!IsRange(granted) || !Permission::Type_IsValid(granted.permtype())) {
    return ErrInvalidAuthManagement();
  }
  const Role* found = FindRole(request.name());
  if (found == nullptr) return ErrRoleNotFound();
  Role changed = *found;
  auto& permissions = *changed.mutable_keypermission();
  const auto same = std::ranges::find_if(permissions, [&](const Permission& each) {
    return IsOf(each, granted.key(), granted.range_end());
  });
  if (same != permissions.end()) {
    *same = granted;
    if (upgraded_) EraseRange(changed, same + 1, granted.key(), granted.range_end());
  } else {
    *permissions.Add() = granted;
    std::ranges::sort(permissions, [](const Permission& a, const Permission& b) {
      return std::tie(a.key(), a.range_end()) < std::tie(b.key(), b.range_end());
    });
  }
  Keep(changed, batch);
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::RevokePermission(
    const etcdserverpb::AuthRoleRevokePermissionRequest& request, WriteBatch& batch) {
  const Role* found = FindRole(request.role());
  if (found == nullptr) return ErrRoleNotFound();
  Role changed = *found;
  auto& permissions = *changed.mutable_keypermission();
  const auto same = std::ranges::find_if(permissions, [&](const Permission& each) {
    return IsOf(each, request.key(), request.range_end());
  });
  if (same == permissions.end()) return ErrPermissionNotGranted();
  const auto next = permissions.erase(same);
  if (upgraded_) EraseRange(changed, next, request.key(), request.range_end());
  Keep(changed, batch);
  NextRevision(batch);
  return absl::OkStatus();
}

absl::Status AuthStore::CheckSignIn(const conclavepb::SignIn& sign_in) const {
  if (!enabled_) return ErrAuthNotEnabled();
  const StoredUser* user = FindUser(sign_in.user());
  // The password that was right may have been another one's.
  const bool is_another =
      user == nullptr || (user->since() > sign_in.revision() && !SEEDED_BUG(kSignInByOldPassword));
  if (is_another) return ErrAuthOldRevision();
  return absl::OkStatus();
}

// ---- Reads. ----

const StoredUser* AuthStore::FindUser(std::string_view name) const {
  const auto found = users_.find(name);
  return found != users_.end() ? &found->second : nullptr;
}

const Role* AuthStore::FindRole(std::string_view name) const {
  const auto found = roles_.find(name);
  return found != roles_.end() ? &found->second : nullptr;
}

std::vector<std::string> AuthStore::UserNames() const {
  std::vector<std::string> names;
  for (const auto& [name, user] : users_) names.push_back(name);
  return names;
}

std::vector<std::string> AuthStore::RoleNames() const {
  std::vector<std::string> names;
  for (const auto& [name, role] : roles_) names.push_back(name);
  return names;
}

size_t AuthStore::CountPermissions(std::string_view role, std::string_view key,
                                   std::string_view range_end) const {
  const Role* found = FindRole(role);
  if (found == nullptr) return 0;
  return static_cast<size_t>(std::ranges::count_if(
      found->keypermission(), [&](const Permission& each) { return IsOf(each, key, range_end); }));
}

// ---- What somebody may do. ----

const AuthStore::Rights& AuthStore::RightsOf(std::string_view user) const {
  constexpr size_t kRightsMax = 10'000;
  if (const auto known = rights_.find(ToAbsl(user)); known != rights_.end()) return known->second;
  if (rights_.size() >= kRightsMax) rights_.clear();
  Rights& rights = rights_[std::string(user)];
  const StoredUser* found = FindUser(user);
  if (found == nullptr) return rights;
  for (const std::string& name : found->user().roles()) {
    rights.root |= name == kRootRole;
    const Role* role = FindRole(name);
    if (role == nullptr) continue;
    for (const Permission& granted : role->keypermission()) {
      if (granted.permtype() != Permission::WRITE) {
        rights.reads.Add(granted.key(), granted.range_end());
      }
      if (granted.permtype() != Permission::READ) {
        rights.writes.Add(granted.key(), granted.range_end());
      }
    }
  }
  return rights;
}

absl::Status AuthStore::CheckIdentity(const Principal& principal) const {
  if (!principal.present()) return ErrUserNameEmpty();
  const StoredUser* user = FindUser(principal.user);
  // Another one of that name may have come since.
  if (user != nullptr && user->since() > principal.revision) {
    SIM_REACHED("kv.auth.old_identity");
    return ErrAuthOldRevision();
  }
  return absl::OkStatus();
}

bool AuthStore::IsRoot(const Principal& principal) const {
  return !enabled_ || principal.is_member() || RightsOf(principal.user).root;
}

bool AuthStore::HasRole(const Principal& principal, std::string_view role) const {
  const StoredUser* user = FindUser(principal.user);
  return user != nullptr && CheckIdentity(principal).ok() && IsGranted(*user, role);
}

absl::Status AuthStore::CheckUser(const Principal& principal) const {
  if (!enabled_ || principal.is_member()) return absl::OkStatus();
  return CheckIdentity(principal);
}

absl::Status AuthStore::CheckRoot(const Principal& principal) const {
  if (!enabled_ || principal.is_member()) return absl::OkStatus();
  if (absl::Status status = CheckIdentity(principal); !status.ok()) return status;
  if (principal.user.empty()) return ErrUserNameEmpty();
  if (FindUser(principal.user) == nullptr) return ErrUserNotFound();
  return RightsOf(principal.user).root ? absl::OkStatus() : ErrPermissionDenied();
}

absl::Status AuthStore::CheckKeys(const Principal& principal, const RequestKeys& keys) const {
  if (!enabled_ || principal.is_member()) return absl::OkStatus();
  if (absl::Status status = CheckIdentity(principal); !status.ok()) return status;
  const Rights& rights = RightsOf(principal.user);
  if (rights.root) return absl::OkStatus();
  const auto allows = [&rights](const UsedKeys& used) {
    const bool writes = used.use == KeyUse::kPut || used.use == KeyUse::kDelete;
    if (writes && !rights.writes.Covers(used.span)) return false;
    const bool reads = !writes || (used.previous && !SEEDED_BUG(kPreviousNotJudged));
    return !reads || rights.reads.Covers(used.span);
  };
  return std::ranges::all_of(keys.uses, allows) ? absl::OkStatus() : ErrPermissionDenied();
}

absl::Status AuthStore::CheckReads(const Principal& principal,
                                   const std::vector<std::string_view>& keys) const {
  if (!enabled_ || principal.is_member()) return absl::OkStatus();
  if (absl::Status status = CheckIdentity(principal); !status.ok()) return status;
  const Rights& rights = RightsOf(principal.user);
  const auto readable = [&rights](std::string_view key) {
    return rights.reads.FirstMissingFrom(key) != key;
  };
  return rights.root || std::ranges::all_of(keys, readable) ? absl::OkStatus()
                                                            : ErrPermissionDenied();
}

absl::Status AuthStore::CheckLease(const Principal& principal, const Lessor& lessor,
                                   int64_t lease) const {
  if (absl::Status status = CheckUser(principal); !status.ok() || IsRoot(principal)) return status;
  const KeySet& writes = RightsOf(principal.user).writes;
  std::vector<std::string> next = lessor.Keys(lease, {}, 1);
  while (!next.empty()) {
    const std::optional<std::string_view> missing = writes.FirstMissingFrom(next.front());
    if (!missing) break;
    if (*missing == next.front()) return ErrPermissionDenied();
    next = lessor.Keys(lease, *missing, 1);
  }
  return absl::OkStatus();
}

}  // namespace conclave::kv
