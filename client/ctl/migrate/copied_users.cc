#include "client/ctl/migrate/copied_users.h"

#include <fmt/format.h>

#include <map>
#include <optional>
#include <random>

#include "absl/strings/str_split.h"
#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/mirror/patience.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

constexpr char kRoot[] = "root";

using Names = std::set<std::string>;
using Permissions = std::map<std::pair<std::string, std::string>, wire::Permission::Type>;

struct AuthState {
  std::map<std::string, Names> users;  // with their roles
  std::map<std::string, Permissions> roles;
  std::vector<std::string> warnings;  // one for each permission that was left out
};

// Thrown if a call may succeed later. The change may have been made, so the copy starts again.
struct AuthUnavailable {
  absl::Status status;
};

// The Auth service of one cluster. All methods throw Failure or AuthUnavailable.
class AuthApi {
 public:
  AuthApi(Client client, std::string store, std::function<void()> check)
      : client_(std::move(client)), store_(std::move(store)), check_(std::move(check)) {}

  template <typename Response, typename Request>
  absl::StatusOr<Response> Try(const std::string& method, const Request& request) const {
    return Patience(store_, check_).Call<Response>(client_, "Auth/" + method, request);
  }

  template <typename Response, typename Request>
  Response Call(const std::string& method, const Request& request) const {
    return ValueOf(Try<Response>(method, request));
  }

  // Returns nullopt if the user or role was deleted after it was listed.
  template <typename Response, typename Request>
  std::optional<Response> Get(const std::string& method, const Request& request) const {
    absl::StatusOr<Response> answer = Try<Response>(method, request);
    if (answer.status().message().find("name not found") != std::string_view::npos) {
      return std::nullopt;
    }
    return ValueOf(std::move(answer));
  }

 private:
  template <typename Response>
  static Response ValueOf(absl::StatusOr<Response> answer) {
    if (answer.ok()) return *std::move(answer);
    // etcd 3.4 reports some permanent errors as Unknown.
    if (Patience::Passes(answer.status()) && !absl::IsUnknown(answer.status()))
      throw AuthUnavailable{answer.status()};
    throw Failure(
        kError, fmt::format("cannot copy users and roles: {}", Tool::TextOf(answer.status())),
        "Only root may read and write them: authenticate as root, or skip them with --no-users.");
  }

  const Client client_;
  const std::string store_;
  const std::function<void()> check_;
};

// etcd 3.4 stores permissions that allow nothing. Later versions and Conclave reject them.
bool AllowsAnything(const wire::Permission& permission) {
  const std::string& end = permission.range_end();
  return wire::Permission::Type_IsValid(permission.permtype()) && !permission.key().empty() &&
         (end.empty() || end == kNoLimit || permission.key() < end);
}

void AddRoleTo(AuthState& state, const std::string& role, const wire::AuthRoleGetResponse& answer) {
  Permissions& permissions = state.roles[role];
  if (role == kRoot) return;  // it may do everything, and etcd lists a made-up permission
  for (const wire::Permission& each : answer.perm()) {
    if (!AllowsAnything(each)) {
      state.warnings.push_back(
          fmt::format("the permission of role {} on [{}, {}) allows nothing and is not copied",
                      Quoted(role), Quoted(each.key()), Quoted(each.range_end())));
      continue;
    }
    // etcd can hold several permissions for one range, and allows what any of them allows.
    wire::Permission::Type& type =
        permissions.try_emplace({each.key(), each.range_end()}, each.permtype()).first->second;
    if (type != each.permtype()) type = wire::Permission::READWRITE;
  }
}

AuthState ReadAuthState(const AuthApi& store) {
  AuthState state;
  const auto roles =
      store.Call<wire::AuthRoleListResponse>("RoleList", wire::AuthRoleListRequest());
  for (const std::string& role : roles.roles()) {
    wire::AuthRoleGetRequest request;
    request.set_role(role);
    const auto answer = store.Get<wire::AuthRoleGetResponse>("RoleGet", request);
    if (answer) AddRoleTo(state, role, *answer);
  }
  const auto users =
      store.Call<wire::AuthUserListResponse>("UserList", wire::AuthUserListRequest());
  for (const std::string& user : users.users()) {
    wire::AuthUserGetRequest request;
    request.set_name(user);
    const auto answer = store.Get<wire::AuthUserGetResponse>("UserGet", request);
    if (!answer) continue;
    Names& granted = state.users[user];
    for (const std::string& role : answer->roles()) {
      // A role that was created after the roles were listed cannot be granted yet.
      if (role == kRoot || state.roles.contains(role)) granted.insert(role);
    }
  }
  return state;
}

void CopyRole(const AuthApi& destination, const std::string& role, const Permissions& wanted,
              AuthState& there) {
  if (!there.roles.contains(role)) {
    wire::AuthRoleAddRequest request;
    request.set_name(role);
    destination.Call<wire::AuthRoleAddResponse>("RoleAdd", request);
  }
  Permissions missing = wanted;
  for (const auto& [range, type] : there.roles[role]) {
    if (const auto same = wanted.find(range); same != wanted.end() && same->second == type) {
      missing.erase(range);
      continue;
    }
    // Also if only the type differs, because a grant in etcd may add to the old permission.
    wire::AuthRoleRevokePermissionRequest request;
    request.set_role(role);
    request.set_key(range.first);
    request.set_range_end(range.second);
    destination.Call<wire::AuthRoleRevokePermissionResponse>("RoleRevokePermission", request);
  }
  for (const auto& [range, type] : missing) {
    wire::AuthRoleGrantPermissionRequest request;
    request.set_name(role);
    request.mutable_perm()->set_key(range.first);
    request.mutable_perm()->set_range_end(range.second);
    request.mutable_perm()->set_permtype(type);
    destination.Call<wire::AuthRoleGrantPermissionResponse>("RoleGrantPermission", request);
  }
}

// The user gets a random password, because a user without one could never be given one.
void AddUserAt(const AuthApi& destination, const std::string& user) {
  std::random_device random;
  wire::AuthUserAddRequest request;
  request.set_name(user);
  for (int i = 0; i < 8; ++i) *request.mutable_password() += fmt::format("{:08x}", random());
  destination.Call<wire::AuthUserAddResponse>("UserAdd", request);
}

void CopyRolesOfUser(const AuthApi& destination, const std::string& user, const Names& wanted,
                     const Names& there) {
  for (const std::string& role : wanted) {
    if (there.contains(role)) continue;
    wire::AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    destination.Call<wire::AuthUserGrantRoleResponse>("UserGrantRole", request);
  }
  for (const std::string& role : there) {
    if (wanted.contains(role) || user == kRoot) continue;  // the destination may need its root
    wire::AuthUserRevokeRoleRequest request;
    request.set_name(user);
    request.set_role(role);
    destination.Call<wire::AuthUserRevokeRoleResponse>("UserRevokeRole", request);
  }
}

// The lines of kCopiedNamesKey.
std::string UserLine(const std::string& name) { return "user " + Quoted(name); }
std::string RoleLine(const std::string& name) { return "role " + Quoted(name); }

std::string CreatedLine(const std::string& name) { return "created " + Quoted(name); }

std::string NamesText(const AuthState& state, const Names& created) {
  std::string text;
  for (const std::string& user : created) text += CreatedLine(user) + "\n";
  for (const auto& [user, roles] : state.users) text += UserLine(user) + "\n";
  for (const auto& [role, permissions] : state.roles) text += RoleLine(role) + "\n";
  return text;
}

// Deletes the users and roles that were copied and that the source no longer has.
void DeleteStaleCopies(const AuthApi& destination, const Names& copied, const std::string& own_user,
                       const AuthState& wanted, AuthState& there) {
  const AuthState before = there;
  for (const auto& [user, roles] : before.users) {
    if (wanted.users.contains(user) || !copied.contains(UserLine(user))) continue;
    if (user == kRoot || user == own_user) continue;
    wire::AuthUserDeleteRequest request;
    request.set_name(user);
    destination.Call<wire::AuthUserDeleteResponse>("UserDelete", request);
    there.users.erase(user);
  }
  for (const auto& [role, permissions] : before.roles) {
    if (wanted.roles.contains(role) || !copied.contains(RoleLine(role)) || role == kRoot) continue;
    wire::AuthRoleDeleteRequest request;
    request.set_role(role);
    destination.Call<wire::AuthRoleDeleteResponse>("RoleDelete", request);
    for (auto& [user, roles] : there.users) roles.erase(role);
  }
}

}  // namespace

void UserCopier::Copy() {
  Patience patience("a cluster", check_);
  while (true) {
    try {
      return CopyOnce();
    } catch (const AuthUnavailable& unavailable) {
      patience.Wait(unavailable.status);
    }
  }
}

void UserCopier::CopyOnce() {
  const AuthApi source(source_, "the source", check_);
  const AuthApi destination(destination_->client(), "the destination", check_);
  const AuthState wanted = ReadAuthState(source);
  AuthState there = ReadAuthState(destination);
  for (const std::string& warning : wanted.warnings) {
    if (warnings_.insert(warning).second) Warn(warning);
  }
  // In this order the list names every copy, wherever the process is interrupted.
  const Names listed = absl::StrSplit(destination_->copied_names(), '\n');
  DeleteStaleCopies(destination, listed, own_user_, wanted, there);
  Names& created = copied_.without_password;
  std::erase_if(created, [&](const std::string& user) { return !wanted.users.contains(user); });
  std::size_t missing = 0;
  for (const auto& [user, roles] : wanted.users) {
    missing += there.users.contains(user) ? 0 : 1;
    if (!there.users.contains(user) || listed.contains(CreatedLine(user))) created.insert(user);
  }
  destination_->SetCopiedNames(NamesText(wanted, created));
  // The destination hashes a password for each, so many take a while.
  if (missing >= 20) PrintError("copying {} users\n", missing);
  for (const auto& [role, permissions] : wanted.roles) {
    CopyRole(destination, role, permissions, there);
  }
  for (const auto& [user, roles] : wanted.users) {
    if (!there.users.contains(user)) AddUserAt(destination, user);
    CopyRolesOfUser(destination, user, roles, there.users[user]);
  }
  copied_.only_there.clear();
  for (const auto& [user, roles] : there.users) {
    if (!wanted.users.contains(user)) copied_.only_there.push_back(user);
  }
  const auto status = source.Try<wire::AuthStatusResponse>("AuthStatus", wire::AuthStatusRequest());
  copied_.sign_in = status.ok() && status->enabled();  // etcd 3.4 does not have this method
  copied_.users = wanted.users.size();
  copied_.roles = wanted.roles.size();
}

}  // namespace conclave::ctl
