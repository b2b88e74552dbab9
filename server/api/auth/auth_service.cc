// The Auth service: users, roles, and signing in (etcd-v3-security.md section 6).
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/utf8.h"
#include "fmt/format.h"
#include "kvstore/backup/bolt_format.h"
#include "kvstore/errors.h"
#include "server/api/common/authentication.h"
#include "server/api/common/client_redirect.h"
#include "server/api/common/leader_guard.h"
#include "server/api/common/service.h"
#include "server/membership/peer_features.h"

namespace conclave::server {

namespace {

using conclavepb::AuthChange;
using etcdserverpb::AuthDisableRequest;
using etcdserverpb::AuthDisableResponse;
using etcdserverpb::AuthEnableRequest;
using etcdserverpb::AuthEnableResponse;
using etcdserverpb::AuthenticateRequest;
using etcdserverpb::AuthenticateResponse;
using etcdserverpb::AuthRoleAddRequest;
using etcdserverpb::AuthRoleAddResponse;
using etcdserverpb::AuthRoleDeleteRequest;
using etcdserverpb::AuthRoleDeleteResponse;
using etcdserverpb::AuthRoleGetRequest;
using etcdserverpb::AuthRoleGetResponse;
using etcdserverpb::AuthRoleGrantPermissionRequest;
using etcdserverpb::AuthRoleGrantPermissionResponse;
using etcdserverpb::AuthRoleListRequest;
using etcdserverpb::AuthRoleListResponse;
using etcdserverpb::AuthRoleRevokePermissionRequest;
using etcdserverpb::AuthRoleRevokePermissionResponse;
using etcdserverpb::AuthStatusRequest;
using etcdserverpb::AuthStatusResponse;
using etcdserverpb::AuthUserAddRequest;
using etcdserverpb::AuthUserAddResponse;
using etcdserverpb::AuthUserChangePasswordRequest;
using etcdserverpb::AuthUserChangePasswordResponse;
using etcdserverpb::AuthUserDeleteRequest;
using etcdserverpb::AuthUserDeleteResponse;
using etcdserverpb::AuthUserGetRequest;
using etcdserverpb::AuthUserGetResponse;
using etcdserverpb::AuthUserGrantRoleRequest;
using etcdserverpb::AuthUserGrantRoleResponse;
using etcdserverpb::AuthUserListRequest;
using etcdserverpb::AuthUserListResponse;
using etcdserverpb::AuthUserRevokeRoleRequest;
using etcdserverpb::AuthUserRevokeRoleResponse;

template <typename Response>
Response WithHeader(const ApiContext& context) {
  Response response;
  context.node->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(context.node->store().revision());
  return response;
}

// ---- Changes. ----

// The name of a user or role becomes a key of every snapshot file.
absl::Status CheckNewName(const AuthChange& change) {
  const std::string& name =
      change.has_user_add() ? change.user_add().name() : change.role_add().name();
  if (name.size() <= kv::kBoltKeyBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("the name has {} bytes: expected {} at most", name.size(), kv::kBoltKeyBytesMax));
}

// Replicates the change once all members are known to understand it, and answers with a `Response`,
// which has no more than a header.
template <typename Response>
void Change(const ApiContext& context, const CallRef& call, AuthChange& change) {
  // The store would keep unknown fields, and an earlier release cannot read deeply nested ones.
  change.DiscardUnknownFields();
  const std::string command = change.SerializeAsString();
  if (absl::Status status = CheckSize(context, command); !status.ok()) return call->Finish(status);
  if (absl::Status status = CheckNewName(change); !status.ok()) return call->Finish(status);
  context.peer_features->WhenAllKnowUsers([context, call, command](const absl::Status& status) {
    if (!status.ok()) return call->Finish(status);
    context.node->Propose(
        kv::CommandKind::kAuth, command,
        [context, call](kv::ApplyResult result) {
          if (!result.status.ok()) return call->Finish(result.status);
          Response response;
          *response.mutable_header() = std::get<AuthenticateResponse>(result.response).header();
          context.node->FillHeader(response.mutable_header());
          call->Reply(response);
        },
        {}, call->principal());
  });
}

// A method that puts its request into a change and does nothing else.
template <typename Request, typename Response>
void AddChange(DispatchTable& table, std::string_view name, const ApiContext& context,
               Request* (AuthChange::*field)()) {
  AddUnary<Request>(
      table, "/etcdserverpb.Auth/" + std::string(name), context,
      [field](const ApiContext& with, const CallRef& call, Request& request, std::string_view) {
        AuthChange change;
        *(change.*field)() = std::move(request);
        Change<Response>(with, call, change);
      });
}

// Upgrades first, so that request ids are scoped from the first write of a user.
void EnableAuth(const ApiContext& context, const CallRef& call, AuthEnableRequest&,
                std::string_view) {
  const auto enable = [context, call] {
    AuthChange change;
    change.mutable_enable();
    Change<AuthEnableResponse>(context, call, change);
  };
  // An upgrade cannot be undone, so a call that is going to fail must not cause one.
  context.node->Read([context, call, enable](const absl::Status& status) {
    if (!status.ok()) return call->Finish(status);
    const kv::AuthStore& auth = context.node->store().auth();
    if (!auth.HasRole({.user = kv::kRootUser, .revision = auth.revision()}, kv::kRootRole))
      return enable();
    context.peer_features->TryAuthUpgrade(enable);
  });
}

// Revokes permissions for the range until the role has one at most, then replicates `change`. Below
// store format 9, a log entry affects only the first permission of a range.
template <typename Response>
void ChangePermission(const ApiContext& context, const CallRef& call,
                      const AuthRoleRevokePermissionRequest& range, AuthChange change) {
  const auto has_several = [context, range] {
    const kv::AuthStore& auth = context.node->store().auth();
    return !auth.upgraded() &&
           auth.CountPermissions(range.role(), range.key(), range.range_end()) > 1;
  };
  // A member that lags can only count too many, because no change adds a duplicate.
  if (!has_several()) return Change<Response>(context, call, change);
  context.node->Read([=](const absl::Status& status) mutable {
    if (!status.ok()) return call->Finish(status);
    if (!has_several()) return Change<Response>(context, call, change);
    AuthChange revocation;
    *revocation.mutable_role_revoke_permission() = range;
    context.node->Propose(
        kv::CommandKind::kAuth, revocation.SerializeAsString(),
        [=](const kv::ApplyResult& result) {
          if (!result.status.ok()) return call->Finish(result.status);
          ChangePermission<Response>(context, call, range, change);
        },
        {}, call->principal());
  });
}

void GrantPermission(const ApiContext& context, const CallRef& call,
                     AuthRoleGrantPermissionRequest& request, std::string_view) {
  AuthChange change;
  *change.mutable_role_grant_permission() = request;
  if (!authpb::Permission::Type_IsValid(request.perm().permtype())) {  // it will be rejected
    return Change<AuthRoleGrantPermissionResponse>(context, call, change);
  }
  AuthRoleRevokePermissionRequest range;
  range.set_role(request.name());
  range.set_key(request.perm().key());
  range.set_range_end(request.perm().range_end());
  ChangePermission<AuthRoleGrantPermissionResponse>(context, call, range, std::move(change));
}

void RevokePermission(const ApiContext& context, const CallRef& call,
                      AuthRoleRevokePermissionRequest& request, std::string_view) {
  request.DiscardUnknownFields();
  AuthChange change;
  *change.mutable_role_revoke_permission() = request;
  ChangePermission<AuthRoleRevokePermissionResponse>(context, call, request, std::move(change));
}

// The client may send a hash, which counts only where a password is changed: that is how users are
// brought from elsewhere. No password goes into the log.
void AddUser(const ApiContext& context, const CallRef& call, AuthUserAddRequest& request,
             std::string_view) {
  if (request.name().empty()) return call->Finish(kv::ErrUserNameEmpty());
  AuthChange change;
  AuthUserAddRequest& added = *change.mutable_user_add();
  added.set_name(request.name());
  *added.mutable_options() = request.options();
  if (request.options().no_password()) return Change<AuthUserAddResponse>(context, call, change);
  context.authentication->HashPassword(
      call, request.password(),
      [context, call, change = std::move(change)](absl::StatusOr<std::string> hash) mutable {
        if (!hash.ok()) return call->Finish(hash.status());
        change.mutable_user_add()->set_hashedpassword(*std::move(hash));
        Change<AuthUserAddResponse>(context, call, change);
      });
}

void ReplicatePassword(const ApiContext& context, const CallRef& call,
                       const AuthUserChangePasswordRequest& request) {
  AuthChange change;
  conclavepb::PasswordChange& changed = *change.mutable_user_change_password();
  changed.set_name(request.name());
  if (request.password().empty()) {  // without a hash the user signs in by password no more
    std::string hash;
    if (!absl::Base64Unescape(request.hashedpassword(), &hash)) {
      return call->Finish(absl::UnknownError("hashedPassword is not base64"));
    }
    // A member of an earlier release ends when it applies a hash that is not UTF-8.
    if (!IsUtf8(hash)) {
      return call->Finish(absl::InvalidArgumentError(
          "hashedPassword: expected the text of a bcrypt hash in base64"));
    }
    changed.set_hashedpassword(std::move(hash));
    return Change<AuthUserChangePasswordResponse>(context, call, change);
  }
  context.authentication->HashPassword(
      call, request.password(),
      [context, call, change = std::move(change)](absl::StatusOr<std::string> hash) mutable {
        if (!hash.ok()) return call->Finish(hash.status());
        change.mutable_user_change_password()->set_hashedpassword(*std::move(hash));
        Change<AuthUserChangePasswordResponse>(context, call, change);
      });
}

void ChangePassword(const ApiContext& context, const CallRef& call,
                    AuthUserChangePasswordRequest& request, std::string_view) {
  // The user may have been added a moment ago, by way of another member.
  context.node->Read([context, call, request = std::move(request)](const absl::Status& status) {
    if (!status.ok()) return call->Finish(status);
    const conclavepb::StoredUser* user = context.node->store().auth().FindUser(request.name());
    const bool sets_one = !request.password().empty() || !request.hashedpassword().empty();
    if (sets_one && user != nullptr && user->user().options().no_password()) {
      return call->Finish(absl::FailedPreconditionError(
          "conclave: cannot change the password of a user that was added with --no-password; "
          "delete the user and add it again with a password"));
    }
    ReplicatePassword(context, call, request);
  });
}

// ---- Signing in. ----

using TokenReach = Authentication::TokenReach;

void SignIn(const ApiContext& context, const CallRef& call, const std::string& name,
            const std::string& password, TokenReach reach, int attempts_left = 3) {
  context.authentication->SignIn(
      call, name, password, reach,
      [context, call, name, password, reach,
       attempts_left](const absl::StatusOr<std::string>& token) {
        if (!call->open()) return;
        // The password was changed while it was compared.
        if (token.status() == kv::ErrAuthOldRevision() && attempts_left > 0) {
          return SignIn(context, call, name, password, reach, attempts_left - 1);
        }
        if (!token.ok()) return call->Finish(token.status());
        auto response = WithHeader<AuthenticateResponse>(context);
        response.set_token(*token);
        call->Reply(response);
      });
}

// A login that waits for a linearizable read.
struct PendingLogin {
  CallRef call;
  AuthenticateRequest request;
  bool local = false;  // it has stopped waiting
};

// Checks the login against the local state once there has been no leader for an election timeout,
// so that status and snapshots stay available. Its token allows no more than one that was issued
// before the quorum was lost: writes and linearizable reads are authorized again with a quorum.
void SignInIfLeaderless(const ApiContext& context, const std::weak_ptr<PendingLogin>& pending) {
  const std::shared_ptr<PendingLogin> login = pending.lock();
  if (login == nullptr || !login->call->open()) return;
  const Duration left =
      context.node->options().core.election_timeout - context.leader_guard->leaderless_for();
  if (left > Duration()) {
    Executor* const lane = context.node->lane();
    lane->RunAt(lane->Now() + left, [context, pending] { SignInIfLeaderless(context, pending); });
    return;
  }
  login->local = true;
  if (context.node->fenced()) return login->call->Finish(ErrQuarantined(*login->call));
  SignIn(context, login->call, login->request.name(), login->request.password(),
         TokenReach::kThisMember);
}

void Authenticate(const ApiContext& context, const CallRef& call, AuthenticateRequest& request,
                  std::string_view) {
  // Inconsistent keys can quarantine all members for good, and `doctor` must then still work.
  const bool local = context.node->inconsistent() && call->Metadata("hasleader") != "true";
  if (!local && context.node->fenced()) return call->Finish(ErrQuarantined(*call));
  if (!context.authentication->HasRoomFor(*call)) return call->Finish(kv::ErrTooManyRequests());
  if (local) {
    return SignIn(context, call, request.name(), request.password(), TokenReach::kThisMember);
  }
  const auto login = std::make_shared<PendingLogin>(PendingLogin{call, std::move(request)});
  // The user may have been added a moment ago, by way of another member.
  context.node->Read([context, login](const absl::Status& status) {
    if (login->local || !login->call->open()) return;
    if (!status.ok()) return login->call->Finish(status);
    SignIn(context, login->call, login->request.name(), login->request.password(),
           TokenReach::kCluster);
  });
  if (call->Metadata("hasleader") != "true") SignInIfLeaderless(context, login);
}

// ---- Questions. ----

void Status(const ApiContext& context, const CallRef& call, AuthStatusRequest&, std::string_view) {
  auto response = WithHeader<AuthStatusResponse>(context);
  response.set_enabled(context.node->store().auth().enabled());
  response.set_authrevision(context.node->store().auth().revision());
  call->Reply(response);
}

// Users may ask for themselves.
void GetUser(const ApiContext& context, const CallRef& call, AuthUserGetRequest& request,
             std::string_view) {
  const kv::AuthStore& auth = context.node->store().auth();
  const bool is_self = call->principal().user == request.name();
  const absl::Status verdict = is_self ? absl::OkStatus() : auth.CheckRoot(call->principal());
  if (!verdict.ok()) return call->Finish(verdict);
  const conclavepb::StoredUser* user = auth.FindUser(request.name());
  if (user == nullptr) return call->Finish(kv::ErrUserNotFound());
  auto response = WithHeader<AuthUserGetResponse>(context);
  *response.mutable_roles() = user->user().roles();
  call->Reply(response);
}

void ListUsers(const ApiContext& context, const CallRef& call, AuthUserListRequest&,
               std::string_view) {
  auto response = WithHeader<AuthUserListResponse>(context);
  for (std::string& name : context.node->store().auth().UserNames()) {
    response.add_users(std::move(name));
  }
  call->Reply(response);
}

// Users may ask for the roles that they have.
void GetRole(const ApiContext& context, const CallRef& call, AuthRoleGetRequest& request,
             std::string_view) {
  const kv::AuthStore& auth = context.node->store().auth();
  const absl::Status verdict = auth.HasRole(call->principal(), request.role())
                                   ? absl::OkStatus()
                                   : auth.CheckRoot(call->principal());
  if (!verdict.ok()) return call->Finish(verdict);
  const authpb::Role* role = auth.FindRole(request.role());
  if (role == nullptr) return call->Finish(kv::ErrRoleNotFound());
  auto response = WithHeader<AuthRoleGetResponse>(context);
  if (request.role() == kv::kRootRole) {
    authpb::Permission& everything = *response.add_perm();
    everything.set_permtype(authpb::Permission::READWRITE);
    everything.set_range_end(std::string(1, '\0'));
  } else {
    *response.mutable_perm() = role->keypermission();
  }
  call->Reply(response);
}

void ListRoles(const ApiContext& context, const CallRef& call, AuthRoleListRequest&,
               std::string_view) {
  auto response = WithHeader<AuthRoleListResponse>(context);
  for (std::string& name : context.node->store().auth().RoleNames()) {
    response.add_roles(std::move(name));
  }
  call->Reply(response);
}

}  // namespace

void AddAuthService(DispatchTable& table, const ApiContext& context) {
  const std::string service = "/etcdserverpb.Auth/";
  AddUnary<AuthStatusRequest>(table, service + "AuthStatus", context, Status);
  AddUnary<AuthenticateRequest>(table, service + "Authenticate", context, Authenticate);
  AddUnary<AuthUserAddRequest>(table, service + "UserAdd", context, AddUser);
  AddUnary<AuthUserChangePasswordRequest>(table, service + "UserChangePassword", context,
                                          ChangePassword);
  AddUnary<AuthUserGetRequest>(table, service + "UserGet", context, GetUser);
  AddUnary<AuthUserListRequest>(table, service + "UserList", context, ListUsers);
  AddUnary<AuthRoleGetRequest>(table, service + "RoleGet", context, GetRole);
  AddUnary<AuthRoleListRequest>(table, service + "RoleList", context, ListRoles);
  AddUnary<AuthEnableRequest>(table, service + "AuthEnable", context, EnableAuth);
  AddUnary<AuthRoleGrantPermissionRequest>(table, service + "RoleGrantPermission", context,
                                           GrantPermission);
  AddUnary<AuthRoleRevokePermissionRequest>(table, service + "RoleRevokePermission", context,
                                            RevokePermission);

  AddChange<AuthDisableRequest, AuthDisableResponse>(table, "AuthDisable", context,
                                                     &AuthChange::mutable_disable);
  AddChange<AuthUserDeleteRequest, AuthUserDeleteResponse>(table, "UserDelete", context,
                                                           &AuthChange::mutable_user_delete);
  AddChange<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
      table, "UserGrantRole", context, &AuthChange::mutable_user_grant_role);
  AddChange<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
      table, "UserRevokeRole", context, &AuthChange::mutable_user_revoke_role);
  AddChange<AuthRoleAddRequest, AuthRoleAddResponse>(table, "RoleAdd", context,
                                                     &AuthChange::mutable_role_add);
  AddChange<AuthRoleDeleteRequest, AuthRoleDeleteResponse>(table, "RoleDelete", context,
                                                           &AuthChange::mutable_role_delete);
}

}  // namespace conclave::server
