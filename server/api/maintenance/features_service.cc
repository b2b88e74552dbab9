// conclavepb.Features: what clients may use of this server beyond etcd's protocol. It is about the
// program and not its state, so it is answered without a leader, by learners and by fenced members.
// Also conclavepb.Caller, which returns the authenticated user.
#include "kvstore/proto/features.pb.h"
#include "server/api/common/service.h"

namespace conclave::server {

void AddFeaturesService(DispatchTable& table, const ApiContext& context) {
  AddUnary<conclavepb::FeaturesRequest>(
      table, "/conclavepb.Features/Get", context,
      [](const ApiContext&, const CallRef& call, conclavepb::FeaturesRequest&, std::string_view) {
        conclavepb::FeaturesResponse response;
        response.set_keeps_results(true);
        call->Reply(response);
      });
  AddUnary<conclavepb::CallerRequest>(
      table, "/conclavepb.Caller/Get", context,
      [](const ApiContext&, const CallRef& call, conclavepb::CallerRequest&, std::string_view) {
        conclavepb::CallerResponse response;
        response.set_user(std::string(call->principal().user));
        call->Reply(response);
      });
}

}  // namespace conclave::server
