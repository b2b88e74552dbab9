#include "client/ctl/member_calls.h"

#include <utility>

#include "client/core/outcome.h"
#include "client/core/runtime.h"

namespace conclave::ctl {
namespace {

Co<absl::StatusOr<std::string>> RunLocalCall(core::Core& core, core::CallSpec spec) {
  Co<absl::StatusOr<core::Reply>> call = core.calls().Call(std::move(spec));
  const absl::StatusOr<core::Reply> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  co_return reply->message;
}

}  // namespace

absl::StatusOr<std::string> SendLocalCall(const Client& client, std::string_view method,
                                          std::string_view request) {
  const auto send = [&](bool anonymous) -> absl::StatusOr<std::string> {
    const core::CallSpec spec{
        .method = (method.starts_with('/') ? "" : "/etcdserverpb.") + std::string(method),
        .message = std::string(request),
        .needs_leader = false,
        .anonymous = anonymous,
        .timeout = client.timeout()};
    const auto call = [spec](core::Core& core) { return RunLocalCall(core, spec); };
    return client.runtime()->Run<std::string>(call).Wait();
  };
  absl::StatusOr<std::string> response = send(false);
  if (!core::Says(response.status(), "to the authentication of")) return response;
  absl::StatusOr<std::string> retried = send(true);
  return retried.ok() ? retried : response;
}

}  // namespace conclave::ctl
