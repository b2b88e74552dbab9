#include "server/api/maintenance/services.h"

#include <string>
#include <string_view>

#include "kvstore/proto/backup.pb.h"

namespace conclavepb {

// The response holds password hashes. AddUnary finds this function by the request's namespace.
inline conclave::server::Policy PolicyOf(const BackupCheckpointRequest&) {
  return {.access = conclave::server::Access::kRoot};
}

}  // namespace conclavepb

namespace conclave::server {
namespace {

using conclavepb::BackupCheckpointRequest;

conclavepb::BackupCheckpointResponse CheckpointOf(Node& node,
                                                  const BackupCheckpointRequest& request) {
  const kv::AuthStore& auth = node.store().auth();
  etcdserverpb::ResponseHeader header;
  node.FillHeader(&header);
  conclavepb::BackupCheckpointResponse response;
  response.set_cluster_id(header.cluster_id());
  response.set_revision(node.store().revision());
  response.set_auth_version(2 * auth.revision() + (auth.enabled() ? 1 : 0));
  for (const int64_t lease : request.leases()) {
    response.add_lease_ttls(node.store().lessor().GrantedTtl(lease).value_or(0));
  }
  if (response.auth_version() == request.known_auth_version()) return response;
  conclavepb::BackupAuth& copy = *response.mutable_auth();
  copy.set_enabled(auth.enabled());
  copy.set_revision(auth.revision());
  for (const std::string& name : auth.UserNames()) *copy.add_users() = auth.FindUser(name)->user();
  for (const std::string& name : auth.RoleNames()) *copy.add_roles() = *auth.FindRole(name);
  return response;
}

void ServeCheckpoint(const ApiContext& context, const CallRef& call,
                     BackupCheckpointRequest& request, std::string_view) {
  context.node->Read([context, call, request](absl::Status status) {
    if (!call->open()) return;
    // The caller may have lost the role while the read was waiting.
    if (status.ok()) status = JudgeRequest(context, *call, request);
    if (!status.ok()) return call->Finish(status);
    call->Reply(CheckpointOf(*context.node, request));
  });
}

}  // namespace

void AddBackupService(DispatchTable& table, const ApiContext& context) {
  AddUnary<BackupCheckpointRequest>(table, "/conclavepb.Backup/Checkpoint", context,
                                    ServeCheckpoint);
}

}  // namespace conclave::server
