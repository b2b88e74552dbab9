#include "server/gateway/gateway.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "server/gateway/json_messages.h"
#include "server/http2/http_router.h"
#include "server/rpc/retry_after.h"

namespace conclave::server {

namespace {

int HttpCodeOf(absl::StatusCode code) {
  switch (code) {
    case absl::StatusCode::kOk:
      return 200;
    case absl::StatusCode::kCancelled:
      return 499;
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kOutOfRange:
      return 400;
    case absl::StatusCode::kDeadlineExceeded:
      return 504;
    case absl::StatusCode::kNotFound:
      return 404;
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kAborted:
      return 409;
    case absl::StatusCode::kPermissionDenied:
      return 403;
    case absl::StatusCode::kUnauthenticated:
      return 401;
    case absl::StatusCode::kResourceExhausted:
      return 429;
    case absl::StatusCode::kUnimplemented:
      return 501;
    case absl::StatusCode::kUnavailable:
      return 503;
    default:
      return 500;
  }
}

HttpResponse ErrorOf(const absl::Status& status, std::string body) {
  HttpResponse response{.code = HttpCodeOf(status.code()),
                        .content_type = "application/json",
                        .body = std::move(body)};
  if (response.code == 401) {
    std::string words(MessageOf(status));
    std::replace_if(
        words.begin(), words.end(), [](unsigned char c) { return c < ' '; }, ' ');
    response.headers.emplace_back("WWW-Authenticate", std::move(words));
  }
  if (std::optional<std::string> seconds = RetryAfterOf(status)) {
    response.headers.emplace_back("Retry-After", *std::move(seconds));
  } else if (status.message() == "etcdserver: too many requests") {
    response.headers.emplace_back("Retry-After", "1");  // a full queue, which drains soon
  }
  return response;
}

}  // namespace

HttpResponse GatewayError(const absl::Status& status) {
  const std::string words = JsonText(MessageOf(status));
  return ErrorOf(status, fmt::format(R"({{"error":{0},"message":{0},"code":{1}}})", words,
                                     static_cast<int>(status.code())));
}

HttpResponse GatewayStreamError(const absl::Status& status) {
  return ErrorOf(status, GatewayErrorLine(status));
}

std::string GatewayErrorLine(const absl::Status& status) {
  const int http_code = HttpCodeOf(status.code());
  return fmt::format(
      R"({{"error":{{"code":{0},"message":{1},"grpc_code":{0},"http_code":{2},"http_status":"{3}"}}}})"
      "\n",
      static_cast<int>(status.code()), JsonText(MessageOf(status)), http_code,
      HttpReason(http_code));
}

}  // namespace conclave::server
