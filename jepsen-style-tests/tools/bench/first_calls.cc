#include "jepsen-style-tests/tools/bench/first_calls.h"

#include <utility>

#include "jepsen-style-tests/tools/bench/load/unary_load.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::client {
namespace {

class OneCall : public LoadWorkload {
 public:
  OneCall(const std::string* method, std::string request)
      : method_(method), request_(std::move(request)) {}

  bool Next(std::size_t /*slot*/, LoadCall* call) override {
    if (std::exchange(made_, true)) return false;
    call->method = method_;
    call->request = request_;
    return true;
  }
  void Done(std::size_t /*slot*/, const LoadOutcome& outcome) override {
    answer_ = outcome.status.ok() ? absl::StatusOr<std::string>(outcome.response) : outcome.status;
  }

  absl::StatusOr<std::string> answer() && { return std::move(answer_); }

 private:
  const std::string* const method_;
  const std::string request_;
  bool made_ = false;
  absl::StatusOr<std::string> answer_;
};

template <typename Response>
absl::StatusOr<Response> Ask(const BenchOptions& options, const std::string& endpoint,
                             const std::string& token, const std::string& method,
                             std::string request) {
  Http2Loop loop({endpoint}, 1, options.tls, token);
  OneCall call(&method, std::move(request));
  RunUnaryLoad(loop, {.outstanding = 1, .call_timeout = options.call_timeout}, call);
  const absl::StatusOr<std::string> answer = std::move(call).answer();
  if (!answer.ok()) return answer.status();
  Response response;
  if (!response.ParseFromString(*answer)) return absl::InternalError("malformed answer");
  return response;
}

}  // namespace

std::string SignInRequest(std::string_view user) {
  const std::size_t colon = user.find(':');
  etcdserverpb::AuthenticateRequest request;
  request.set_name(std::string(user.substr(0, colon)));
  request.set_password(std::string(user.substr(colon + 1)));
  return request.SerializeAsString();
}

absl::StatusOr<std::string> SignIn(const BenchOptions& options) {
  if (options.user.empty()) return std::string();
  auto response = Ask<etcdserverpb::AuthenticateResponse>(
      options, options.endpoints.front(), "", kSignInMethod, SignInRequest(options.user));
  if (!response.ok()) return response.status();
  return std::move(*response->mutable_token());
}

absl::StatusOr<std::string> FindLeader(const BenchOptions& options, const std::string& token) {
  static const std::string kMethod = "/etcdserverpb.Maintenance/Status";
  for (const std::string& endpoint : options.endpoints) {
    const auto status =
        Ask<etcdserverpb::StatusResponse>(options, endpoint, token, kMethod, std::string());
    if (!status.ok()) return status.status();
    if (status->leader() == status->header().member_id()) return endpoint;
  }
  return absl::NotFoundError("none of the endpoints is the leader");
}

}  // namespace conclave::client
