// grpc.health.v1.Health (etcd-v3-wire.md section 9): only the service "" is known, and it serves
// from the start.
#include <memory>

#include "kvstore/proto/health.pb.h"
#include "server/api/common/service.h"

namespace conclave::server {

namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;
using grpc::health::v1::HealthListRequest;
using grpc::health::v1::HealthListResponse;

void Answer(const CallRef& call, const HealthCheckRequest& request, bool stay) {
  HealthCheckResponse response;
  if (!request.service().empty()) {
    if (!stay) return call->Finish(absl::NotFoundError("unknown service"));
    response.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
  } else {
    response.set_status(HealthCheckResponse::SERVING);
  }
  if (!stay) return call->Reply(response);
  call->Send(response);
}

}  // namespace

void AddHealthService(DispatchTable& table, const ApiContext& context) {
  AddUnary<HealthCheckRequest>(
      table, "/grpc.health.v1.Health/Check", context,
      [](const ApiContext&, const CallRef& call, HealthCheckRequest& request, std::string_view) {
        Answer(call, request, /*stay=*/false);
      });
  AddUnary<HealthListRequest>(
      table, "/grpc.health.v1.Health/List", context,
      [](const ApiContext&, const CallRef& call, HealthListRequest&, std::string_view) {
        HealthListResponse response;
        (*response.mutable_statuses())[""].set_status(HealthCheckResponse::SERVING);
        call->Reply(response);
      });
  // The status never changes, so a watch gets one answer and stays open until the client leaves.
  AddServerStream<HealthCheckRequest>(
      table, "/grpc.health.v1.Health/Watch", context,
      [](const ApiContext&, const CallRef& call, HealthCheckRequest& request, std::string_view) {
        Answer(call, request, /*stay=*/true);
      });
}

}  // namespace conclave::server
