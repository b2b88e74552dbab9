#include "server/api/maintenance/services.h"

#include <string_view>

#include "fmt/format.h"
#include "kvstore/proto/raise_marker.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/revision_clock.h"
#include "server/membership/peer_features.h"

namespace conclavepb {

// A NOSPACE alarm does not reject a raise, because it leaves no key behind.
inline conclave::server::Policy PolicyOf(const RaiseRevisionRequest&) {
  return {.access = conclave::server::Access::kRoot, .writes = true};
}

}  // namespace conclavepb

namespace conclave::server {
namespace {

using conclavepb::RaiseRevisionRequest;
using conclavepb::RaiseRevisionResponse;

// A raise cannot be undone, so it must not cost the cluster its short revisions by accident.
absl::Status CheckRaiseLimits(const RaiseRevisionRequest& request, int64_t now_ms) {
  if (request.revision() > kv::kRaisedRevisionMax) {
    return absl::InvalidArgumentError(fmt::format(
        "conclave: cannot raise the revision to {}: the limit is {}, so that later revisions keep "
        "to 14 digits; only a restore can set a higher revision",
        request.revision(), kv::kRaisedRevisionMax));
  }
  const int64_t restored = kv::LowestRevisionAfterRestore(now_ms);
  if (request.force() || request.revision() <= restored) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "conclave: cannot raise the revision to {}: the revision clock is at {}, so a later restore "
      "could lower fencing tokens or need 16 digits; check the number, or force the raise",
      request.revision(), restored));
}

void RaiseIfAllSupport(const ApiContext& context, const CallRef& call,
                       const RaiseRevisionRequest& request) {
  context.peer_features->WhenAllKnowRaise([context, call, request](const absl::Status& status) {
    if (!call->open()) return;
    if (!status.ok()) return call->Finish(status);
    ProposeAndReply<RaiseRevisionResponse>(context, call, kv::CommandKind::kRaiseRevision,
                                           request.SerializeAsString());
  });
}

void ServeRaise(const ApiContext& context, const CallRef& call, RaiseRevisionRequest& request,
                std::string_view) {
  if (request.revision() < 1) {
    return call->Finish(absl::InvalidArgumentError(
        fmt::format("conclave: cannot raise the revision to {}: expected a positive number",
                    request.revision())));
  }
  // The read shows the current revision and members. A raise that changes nothing stays out of the
  // log, so it needs no other member's support.
  context.node->Read([context, call, request](absl::Status status) {
    if (!call->open()) return;
    if (status.ok()) status = JudgeRequest(context, *call, request);
    if (!status.ok()) return call->Finish(status);
    Node& node = *context.node;
    if (request.revision() <= node.store().revision()) {
      RaiseRevisionResponse response;
      node.FillHeader(response.mutable_header());
      response.mutable_header()->set_revision(node.store().revision());
      response.set_previous_revision(node.store().revision());
      return call->Reply(response);
    }
    status = CheckRaiseLimits(request, node.clock().WallMilliseconds());
    if (!status.ok()) return call->Finish(status);
    RaiseIfAllSupport(context, call, request);
  });
}

}  // namespace

void AddRevisionService(DispatchTable& table, const ApiContext& context) {
  AddUnary<RaiseRevisionRequest>(table, "/conclavepb.Revision/Raise", context, ServeRaise);
}

}  // namespace conclave::server
