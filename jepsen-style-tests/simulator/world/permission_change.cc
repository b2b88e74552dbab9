#include "jepsen-style-tests/simulator/world/permission_change.h"

#include <fmt/format.h>

#include "base/check.h"
#include "kvstore/proto/auth_change.pb.h"
#include "server/auth/cheap_hash.h"

namespace conclave::sim {
namespace {

using checker::PermissionChange;
using conclavepb::AuthChange;
using Kind = PermissionChange::Kind;

// Members of a simulated cluster hash so cheaply that it can be undone.
std::string PasswordOf(const std::string& hash) {
  const std::string none = server::CheapHash().Make("");
  return hash.starts_with(none) ? hash.substr(none.size()) : hash;
}

AuthChange Parse(std::string_view request) {
  AuthChange change;
  CHECK(change.ParseFromArray(request.data(), static_cast<int>(request.size())));
  return change;
}

}  // namespace

std::string TokenOf(std::string_view request, uint64_t index) {
  return fmt::format("{}.{}", Parse(request).sign_in().token_prefix(), index);
}

std::optional<PermissionChange> PermissionChangeOf(std::string_view request) {
  const AuthChange change = Parse(request);
  switch (change.change_case()) {
    case AuthChange::kEnable:
      return PermissionChange{.kind = Kind::kEnable};
    case AuthChange::kDisable:
      return PermissionChange{.kind = Kind::kDisable};
    case AuthChange::kUserAdd:
      return PermissionChange{.kind = Kind::kAddUser,
                              .user = change.user_add().name(),
                              .password = PasswordOf(change.user_add().hashedpassword())};
    case AuthChange::kUserDelete:
      return PermissionChange{.kind = Kind::kDeleteUser, .user = change.user_delete().name()};
    case AuthChange::kUserChangePassword:
      return PermissionChange{
          .kind = Kind::kChangePassword,
          .user = change.user_change_password().name(),
          .password = PasswordOf(change.user_change_password().hashedpassword())};
    case AuthChange::kUserGrantRole:
      return PermissionChange{.kind = Kind::kGrantRole,
                              .user = change.user_grant_role().user(),
                              .role = change.user_grant_role().role()};
    case AuthChange::kUserRevokeRole:
      return PermissionChange{.kind = Kind::kRevokeRole,
                              .user = change.user_revoke_role().name(),
                              .role = change.user_revoke_role().role()};
    case AuthChange::kRoleAdd:
      return PermissionChange{.kind = Kind::kAddRole, .role = change.role_add().name()};
    case AuthChange::kRoleDelete:
      return PermissionChange{.kind = Kind::kDeleteRole, .role = change.role_delete().role()};
    case AuthChange::kRoleGrantPermission: {
      const authpb::Permission& granted = change.role_grant_permission().perm();
      return PermissionChange{.kind = Kind::kGrant,
                              .role = change.role_grant_permission().name(),
                              .keys = {.key = granted.key(),
                                       .range_end = granted.range_end(),
                                       .reads = granted.permtype() != authpb::Permission::WRITE,
                                       .writes = granted.permtype() != authpb::Permission::READ}};
    }
    case AuthChange::kRoleRevokePermission:
      return PermissionChange{.kind = Kind::kRevoke,
                              .role = change.role_revoke_permission().role(),
                              .keys = {.key = change.role_revoke_permission().key(),
                                       .range_end = change.role_revoke_permission().range_end()}};
    case AuthChange::kSignIn:
    case AuthChange::CHANGE_NOT_SET:
      break;
  }
  return std::nullopt;
}

}  // namespace conclave::sim
