#include "server/gateway/gateway.h"

#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/text.h"
#include "google/protobuf/descriptor.h"

namespace conclave::server {

namespace {

// Below /v3/, and the method as protos name it.
constexpr std::pair<std::string_view, std::string_view> kMethods[] = {
    {"kv/range", "etcdserverpb.KV/Range"},
    {"kv/put", "etcdserverpb.KV/Put"},
    {"kv/deleterange", "etcdserverpb.KV/DeleteRange"},
    {"kv/txn", "etcdserverpb.KV/Txn"},
    {"kv/compaction", "etcdserverpb.KV/Compact"},
    {"kv/usage", "conclavepb.Usage/Get"},
    {"zookeeper/node", "conclavepb.Znodes/Get"},
    {"zookeeper/sessions", "conclavepb.Znodes/Sessions"},
    {"watch", "etcdserverpb.Watch/Watch"},
    {"lease/grant", "etcdserverpb.Lease/LeaseGrant"},
    {"lease/revoke", "etcdserverpb.Lease/LeaseRevoke"},
    {"kv/lease/revoke", "etcdserverpb.Lease/LeaseRevoke"},
    {"lease/keepalive", "etcdserverpb.Lease/LeaseKeepAlive"},
    {"lease/timetolive", "etcdserverpb.Lease/LeaseTimeToLive"},
    {"kv/lease/timetolive", "etcdserverpb.Lease/LeaseTimeToLive"},
    {"lease/leases", "etcdserverpb.Lease/LeaseLeases"},
    {"kv/lease/leases", "etcdserverpb.Lease/LeaseLeases"},
    {"cluster/member/add", "etcdserverpb.Cluster/MemberAdd"},
    {"cluster/member/remove", "etcdserverpb.Cluster/MemberRemove"},
    {"cluster/member/update", "etcdserverpb.Cluster/MemberUpdate"},
    {"cluster/member/list", "etcdserverpb.Cluster/MemberList"},
    {"cluster/member/promote", "etcdserverpb.Cluster/MemberPromote"},
    {"cluster/member/status", "conclavepb.Members/Status"},
    {"cluster/roster", "conclavepb.Roster/Get"},
    {"cluster/resize", "conclavepb.Roster/Resize"},
    {"cluster/raise-revision", "conclavepb.Revision/Raise"},
    {"cluster/diagnosis", "conclavepb.Diagnosis/Get"},
    {"config/check", "conclavepb.Configuration/Check"},
    {"config/mask", "conclavepb.Configuration/Mask"},
    {"config/unmask", "conclavepb.Configuration/Unmask"},
    {"config/edit", "conclavepb.Configuration/Edit"},
    {"config/flags", "conclavepb.Configuration/Flags"},
    {"config/get", "conclavepb.Configuration/Get"},
    {"config/list", "conclavepb.Configuration/List"},
    {"config/history", "conclavepb.Configuration/History"},
    {"config/instances", "conclavepb.Configuration/Instances"},
    {"config/publish", "conclavepb.Configuration/Publish"},
    {"config/rollback", "conclavepb.Configuration/Rollback"},
    {"config/resume", "conclavepb.Rollouts/Resume"},
    {"config/rollout", "conclavepb.Rollouts/Status"},
    {"maintenance/alarm", "etcdserverpb.Maintenance/Alarm"},
    {"maintenance/status", "etcdserverpb.Maintenance/Status"},
    {"maintenance/defragment", "etcdserverpb.Maintenance/Defragment"},
    {"maintenance/hash", "etcdserverpb.Maintenance/Hash"},
    {"maintenance/hashkv", "etcdserverpb.Maintenance/HashKV"},
    {"maintenance/snapshot", "etcdserverpb.Maintenance/Snapshot"},
    {"maintenance/transfer-leadership", "etcdserverpb.Maintenance/MoveLeader"},
    {"maintenance/downgrade", "etcdserverpb.Maintenance/Downgrade"},
    {"auth/enable", "etcdserverpb.Auth/AuthEnable"},
    {"auth/disable", "etcdserverpb.Auth/AuthDisable"},
    {"auth/status", "etcdserverpb.Auth/AuthStatus"},
    {"auth/authenticate", "etcdserverpb.Auth/Authenticate"},
    {"auth/user/add", "etcdserverpb.Auth/UserAdd"},
    {"auth/user/get", "etcdserverpb.Auth/UserGet"},
    {"auth/user/list", "etcdserverpb.Auth/UserList"},
    {"auth/user/delete", "etcdserverpb.Auth/UserDelete"},
    {"auth/user/changepw", "etcdserverpb.Auth/UserChangePassword"},
    {"auth/user/grant", "etcdserverpb.Auth/UserGrantRole"},
    {"auth/user/revoke", "etcdserverpb.Auth/UserRevokeRole"},
    {"auth/role/add", "etcdserverpb.Auth/RoleAdd"},
    {"auth/role/get", "etcdserverpb.Auth/RoleGet"},
    {"auth/role/list", "etcdserverpb.Auth/RoleList"},
    {"auth/role/delete", "etcdserverpb.Auth/RoleDelete"},
    {"auth/role/grant", "etcdserverpb.Auth/RoleGrantPermission"},
    {"auth/role/revoke", "etcdserverpb.Auth/RoleRevokePermission"},
    {"lock/lock", "v3lockpb.Lock/Lock"},
    {"lock/unlock", "v3lockpb.Lock/Unlock"},
    {"election/campaign", "v3electionpb.Election/Campaign"},
    {"election/proclaim", "v3electionpb.Election/Proclaim"},
    {"election/leader", "v3electionpb.Election/Leader"},
    {"election/observe", "v3electionpb.Election/Observe"},
    {"election/resign", "v3electionpb.Election/Resign"},
};

GatewayMethod MethodOf(std::string_view name) {
  GatewayMethod method{.path = "/" + std::string(name)};
  std::string full_name(name);
  full_name[name.rfind('/')] = '.';
  const google::protobuf::MethodDescriptor* const known =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(full_name);
  if (known != nullptr) {
    method.request_type = known->input_type()->full_name();
    method.response_type = known->output_type()->full_name();
  }
  return method;
}

using Methods = absl::flat_hash_map<std::string, GatewayMethod>;

Methods AllMethods() {
  Methods methods;
  for (const auto& [path, name] : kMethods) methods.emplace(path, MethodOf(name));
  return methods;
}

}  // namespace

const GatewayMethod* FindGatewayMethod(std::string_view path) {
  static const Methods* const methods = new Methods(AllMethods());
  for (const std::string_view prefix : {"/v3/", "/v3beta/", "/v3alpha/"}) {
    if (!path.starts_with(prefix)) continue;
    const auto found = methods->find(ToAbsl(path.substr(prefix.size())));
    return found == methods->end() ? nullptr : &found->second;
  }
  return nullptr;
}

}  // namespace conclave::server
