#include "server/gateway/gateway.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fmt/format.h"
#include "server/gateway/gateway_call.h"
#include "server/gateway/json_socket.h"
#include "server/http2/grpc_text.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/server_context.h"

namespace conclave::server {

namespace {

// When the client stops waiting, by its header Grpc-Timeout.
absl::StatusOr<Instant> DeadlineOf(const HttpRequest& request, Instant now) {
  const std::string_view text = request.Header("grpc-timeout");
  if (text.empty()) return kNever;
  const std::optional<Duration> timeout = ParseGrpcTimeout(text);
  if (!timeout) return absl::InvalidArgumentError(fmt::format("invalid grpc-timeout: {}", text));
  return *timeout < kNever - now ? now + *timeout : kNever;
}

// The method that serves the request on this lane.
absl::StatusOr<const Method*> MethodFor(const ServerContext& lane, const HttpRequest& request,
                                        const GatewayMethod* wanted) {
  if (wanted == nullptr) return absl::NotFoundError("Not Found");
  if (request.method != "POST") return absl::UnimplementedError("Method Not Allowed");
  const Method* const method = lane.methods->Find(wanted->path);
  if (method == nullptr || wanted->request_type.empty()) return lane.methods->Unknown(wanted->path);
  if (lane.may_serve != nullptr && !*lane.may_serve) {
    return absl::UnavailableError("this member does not serve clients yet");
  }
  return method;
}

void ServeCall(const ServerContext& lane, HttpRequest request,
               const std::shared_ptr<HttpResponseWriter>& response) {
  const GatewayMethod* const wanted = FindGatewayMethod(request.path);
  const absl::StatusOr<const Method*> method = MethodFor(lane, request, wanted);
  if (!method.ok()) return response->Respond(GatewayError(method.status()));
  const absl::StatusOr<Instant> deadline = DeadlineOf(request, lane.loop->Now());
  if (!deadline.ok()) return response->Respond(GatewayError(deadline.status()));
  const auto call =
      std::make_shared<GatewayCall>(&lane, wanted, *method, std::move(request), response);
  response->SetListener(call);
  call->Begin(*deadline);
}

void Serve(const ServerContext& lane, HttpRequest request,
           const std::shared_ptr<HttpResponseWriter>& response) {
  if (!JsonSocket::IsWanted(request)) return ServeCall(lane, std::move(request), response);
  JsonSocket::Open(std::move(request), response, lane.http.body_bytes_max,
                   [&lane](HttpRequest first, const std::shared_ptr<HttpResponseWriter>& answers) {
                     ServeCall(lane, std::move(first), answers);
                   });
}

void Redirect(const ServerContext&, const HttpRequest& request,
              const std::shared_ptr<HttpResponseWriter>& response) {
  response->Respond(
      {.code = 307, .content_type = "", .headers = {{"Location", request.path + "/"}}});
}

}  // namespace

std::vector<HttpRoute> GatewayRoutes() {
  std::vector<HttpRoute> routes = {{.method = "", .path = "/v3", .serve = Redirect}};
  for (const char* path : {"/v3/", "/v3beta/", "/v3alpha/"}) {
    routes.push_back({.method = "", .path = path, .serve = Serve});
  }
  return routes;
}

}  // namespace conclave::server
