#include "server/api/maintenance/services.h"

#include "fmt/format.h"
#include "kvstore/proto/roster.pb.h"
#include "server/membership/leader/autopilot.h"

namespace conclavepb {

inline conclave::server::Policy PolicyOf(const RosterRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true, .fenced = true};
}
inline conclave::server::Policy PolicyOf(const ResizeRequest&) { return {}; }

}  // namespace conclavepb

namespace conclave::server {
namespace {

void GetRoster(const ApiContext& context, const CallRef& call, conclavepb::RosterRequest&,
               std::string_view) {
  call->Reply(context.autopilot->Describe());
}

// An existing roster shows that every member supports the command.
void ResizeCluster(const ApiContext& context, const CallRef& call,
                   conclavepb::ResizeRequest& request, std::string_view) {
  if (request.size() < 1 || request.size() > kv::kClusterSizeMax) {
    return call->Finish(absl::InvalidArgumentError(
        fmt::format("conclave: cannot resize the cluster to {} voters: expected 1 to {}",
                    request.size(), kv::kClusterSizeMax)));
  }
  if (context.node->store().roster().size == 0) {
    return call->Finish(absl::FailedPreconditionError(
        "conclave: cannot resize the cluster, because its members were started without --join; use "
        "member add and member remove"));
  }
  conclavepb::RosterChange change;
  change.set_size(request.size());
  context.node->Propose(
      kv::CommandKind::kRoster, change.SerializeAsString(),
      [context, call](const kv::ApplyResult& result) {
        if (!result.status.ok()) return call->Finish(result.status);
        call->Reply(context.autopilot->Describe());
      },
      {}, kv::Principal::Member());
}

}  // namespace

void AddRosterService(DispatchTable& table, const ApiContext& context) {
  AddUnary<conclavepb::RosterRequest>(table, "/conclavepb.Roster/Get", context, GetRoster);
  AddUnary<conclavepb::ResizeRequest>(table, "/conclavepb.Roster/Resize", context, ResizeCluster);
}

}  // namespace conclave::server
