#include "jepsen-style-tests/workload/permission_requests.h"

#include <utility>

#include "base/check.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::sim {
namespace {

using checker::KeyAccess;
using checker::PermissionChange;
using Kind = PermissionChange::Kind;

authpb::Permission PermissionOf(const KeyAccess& keys) {
  authpb::Permission permission;
  permission.set_key(keys.key);
  permission.set_range_end(keys.range_end);
  permission.set_permtype(!keys.writes  ? authpb::Permission::READ
                          : !keys.reads ? authpb::Permission::WRITE
                                        : authpb::Permission::READWRITE);
  return permission;
}

AuthRequest Encoded(const char* method, const google::protobuf::MessageLite& message) {
  return {.method = method, .message = message.SerializeAsString()};
}

}  // namespace

PermissionChange ChangeOf(Kind kind) { return {.kind = kind}; }
PermissionChange UserChange(Kind kind, std::string user, std::string role) {
  return {.kind = kind, .user = std::move(user), .role = std::move(role)};
}
PermissionChange RoleChange(Kind kind, std::string role, KeyAccess keys) {
  // To withdraw keys it is enough to name them.
  if (kind == Kind::kRevoke) keys.reads = keys.writes = false;
  return {.kind = kind, .role = std::move(role), .keys = std::move(keys)};
}

AuthRequest SignInRequest(const std::string& user, const std::string& password) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password(password);
  return Encoded("Authenticate", request);
}

AuthRequest AuthRequestOf(const PermissionChange& change) {
  switch (change.kind) {
    case Kind::kEnable:
      return Encoded("AuthEnable", etcdserverpb::AuthEnableRequest());
    case Kind::kDisable:
      return Encoded("AuthDisable", etcdserverpb::AuthDisableRequest());
    case Kind::kAddUser: {
      etcdserverpb::AuthUserAddRequest request;
      request.set_name(change.user);
      request.set_password(change.password);
      return Encoded("UserAdd", request);
    }
    case Kind::kDeleteUser: {
      etcdserverpb::AuthUserDeleteRequest request;
      request.set_name(change.user);
      return Encoded("UserDelete", request);
    }
    case Kind::kChangePassword: {
      etcdserverpb::AuthUserChangePasswordRequest request;
      request.set_name(change.user);
      request.set_password(change.password);
      return Encoded("UserChangePassword", request);
    }
    case Kind::kGrantRole: {
      etcdserverpb::AuthUserGrantRoleRequest request;
      request.set_user(change.user);
      request.set_role(change.role);
      return Encoded("UserGrantRole", request);
    }
    case Kind::kRevokeRole: {
      etcdserverpb::AuthUserRevokeRoleRequest request;
      request.set_name(change.user);
      request.set_role(change.role);
      return Encoded("UserRevokeRole", request);
    }
    case Kind::kAddRole: {
      etcdserverpb::AuthRoleAddRequest request;
      request.set_name(change.role);
      return Encoded("RoleAdd", request);
    }
    case Kind::kDeleteRole: {
      etcdserverpb::AuthRoleDeleteRequest request;
      request.set_role(change.role);
      return Encoded("RoleDelete", request);
    }
    case Kind::kGrant: {
      etcdserverpb::AuthRoleGrantPermissionRequest request;
      request.set_name(change.role);
      *request.mutable_perm() = PermissionOf(change.keys);
      return Encoded("RoleGrantPermission", request);
    }
    case Kind::kRevoke: {
      etcdserverpb::AuthRoleRevokePermissionRequest request;
      request.set_role(change.role);
      request.set_key(change.keys.key);
      request.set_range_end(change.keys.range_end);
      return Encoded("RoleRevokePermission", request);
    }
  }
  CHECK(false);
}

checker::Identity TokenIdentity(const std::vector<checker::MadeChange>& changes,
                                const std::string& user, const std::string& password,
                                int64_t born_ns) {
  checker::Identity identity{.user = user, .from_ns = born_ns, .to_ns = born_ns};
  if (born_ns != 0) return identity;
  for (const checker::MadeChange& made : changes) {
    if (made.change.user == user && made.change.password == password) {
      identity.to_ns = made.applied_ns;
    }
  }
  return identity;
}

}  // namespace conclave::sim
