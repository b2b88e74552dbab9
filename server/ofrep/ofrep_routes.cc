#include "server/ofrep/ofrep_routes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "kvstore/proto/flag_evaluation.pb.h"
#include "server/gateway/gateway.h"
#include "server/gateway/json_messages.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/server_context.h"
#include "server/rpc/retry_after.h"

namespace conclave::server {

namespace {

constexpr char kBulkPath[] = "/ofrep/v1/evaluate/flags";
constexpr char kFlagPrefix[] = "/ofrep/v1/evaluate/flags/";

// Returns the comma-separated items of all headers of that name.
std::vector<std::string> ItemsOf(const HttpRequest& request, std::string_view name) {
  std::vector<std::string> items;
  for (const auto& [header, value] : request.headers) {
    if (header != name) continue;
    for (const absl::string_view item : absl::StrSplit(value, ',', absl::SkipWhitespace())) {
      items.emplace_back(absl::StripAsciiWhitespace(item));
    }
  }
  return items;
}

std::optional<std::string> TokenIn(const HttpRequest& request) {
  constexpr std::string_view kBearer = "bearer ";
  std::string_view token = request.Header("authorization");
  if (absl::StartsWithIgnoreCase(ToAbsl(token), ToAbsl(kBearer)))
    token.remove_prefix(kBearer.size());
  if (token.empty()) token = request.Header("x-api-key");
  return token.empty() ? std::nullopt : std::optional<std::string>(token);
}

// etcd gives some of these errors codes that would suggest a bad request.
int HttpStatusOf(const absl::Status& status) {
  if (absl::IsUnauthenticated(status) || status == kv::ErrUserNameEmpty() ||
      status == kv::ErrAuthOldRevision() || status == kv::ErrUserNotFound()) {
    return 401;
  }
  if (absl::IsPermissionDenied(status)) return 403;
  if (absl::IsResourceExhausted(status) || status == kv::ErrTooManyRequests()) return 429;
  if (absl::IsUnavailable(status) || status == kv::ErrNotSupportedForLearner()) return 503;
  return absl::IsInvalidArgument(status) ? 400 : 500;
}

HttpResponse OfrepError(const absl::Status& status, const std::optional<std::string>& flag) {
  HttpResponse response{.code = HttpStatusOf(status), .content_type = "application/json"};
  std::string details(MessageOf(status));
  if (response.code == 401) {
    details +=
        "; send a token from /v3/auth/authenticate as Authorization: Bearer TOKEN. A client "
        "certificate identifies a user only with --config-cert-auth, and never in a browser";
    response.headers.emplace_back("WWW-Authenticate", "Bearer");
  } else if (response.code == 429) {
    response.headers.emplace_back("Retry-After", RetryAfterOf(status).value_or("1"));
  }
  response.body = fmt::format(R"({{"errorCode":"GENERAL","errorDetails":{}{}}})", JsonText(details),
                              flag.has_value() ? ",\"key\":" + JsonText(*flag) : "");
  return response;
}

// A unary call whose client speaks OFREP.
class OfrepCall final : public Call, public HttpResponseListener {
 public:
  OfrepCall(const ServerContext& lane, const Method* method, const HttpRequest& request,
            std::optional<std::string> flag, std::shared_ptr<HttpResponseWriter> response)
      : lane_(lane),
        method_(method),
        peer_(request.peer),
        token_(TokenIn(request)),
        certificate_names_user_(CertificateNamesUser(lane.http, request)),
        known_etags_(ItemsOf(request, "if-none-match")),
        flag_(std::move(flag)),
        response_(std::move(response)),
        begun_(lane.loop->Now()) {}

  const CallPeer& peer() const override { return *peer_; }
  std::optional<std::string_view> Metadata(std::string_view name) const override {
    if (name == "token" && token_.has_value()) return *token_;
    // Admission ignores the certificate of a call that has this metadata.
    if (name == "grpcgateway-accept" && !certificate_names_user_) return "";
    return std::nullopt;
  }
  Instant deadline() const override { return kNever; }
  bool open() const override { return open_; }
  void Send(const google::protobuf::MessageLite& message) override {
    SendBytes(message.SerializeAsString());
  }
  void SendBytes(std::string_view message) override { message_ = message; }
  void BeginMessage(size_t) override { message_.clear(); }
  void SendPart(std::string part) override { message_ += part; }
  void Finish(const absl::Status& status) override {
    if (Close(status.code()))
      response_->Respond(status.ok() ? Answer() : OfrepError(status, flag_));
  }
  void Abandon() override {
    Finish(absl::ResourceExhaustedError("too many responses are waiting"));
    response_->CutOff();
  }
  size_t queued_bytes() const override { return unsent_bytes_; }
  bool Writable() const override { return open_; }
  void PauseReading() override {}
  void ResumeReading() override {}
  void SetHandler(std::unique_ptr<StreamHandler> handler) override {
    handler_ = std::move(handler);
  }

  void OnClosed() override {
    unsent_bytes_ = 0;
    Close(absl::StatusCode::kCancelled);
    if (const std::unique_ptr<StreamHandler> handler = std::move(handler_)) handler->OnClosed();
  }

 private:
  // Returns false if the call was closed before.
  bool Close(absl::StatusCode code) {
    if (!std::exchange(open_, false)) return false;
    if (RpcObserver* const observer = lane_.observer) {
      if (code == absl::StatusCode::kOk) observer->OnMessageSent(*method_, message_.size());
      observer->OnHandled(*method_, code, lane_.loop->Now() - begun_);
    }
    return true;
  }

  HttpResponse Answer() {
    conclavepb::FlagsEvaluateResponse answer;
    unsent_bytes_ = message_.size();
    CHECK(answer.ParseFromString(std::exchange(message_, {})));
    HttpResponse response{.code = static_cast<int>(answer.http_status()),
                          .content_type = "application/json",
                          .body = std::move(*answer.mutable_body())};
    if (answer.stale_revision() != 0) {
      response.headers.emplace_back("Conclave-Stale-Revision",
                                    std::to_string(answer.stale_revision()));
    }
    const std::string& etag = answer.etag();
    if (etag.empty()) return response;
    response.headers.emplace_back("ETag", etag);
    // A proxy that compresses the response makes the tag weak.
    const auto matches = [&](const std::string& known) {
      return known == etag || known == "W/" + etag;
    };
    if (std::ranges::any_of(known_etags_, matches)) {
      return {.code = 304, .content_type = "", .headers = std::move(response.headers)};
    }
    return response;
  }

  const ServerContext& lane_;  // valid while the call is open
  const Method* const method_;
  const std::shared_ptr<const CallPeer> peer_;
  const std::optional<std::string> token_;
  const bool certificate_names_user_;
  const std::vector<std::string> known_etags_;
  const std::optional<std::string> flag_;
  const std::shared_ptr<HttpResponseWriter> response_;
  const Instant begun_;
  std::unique_ptr<StreamHandler> handler_;
  std::string message_;
  size_t unsent_bytes_ = 0;
  bool open_ = true;
};

void ServeOfrep(const ServerContext& lane, HttpRequest request,
                const std::shared_ptr<HttpResponseWriter>& response) {
  std::optional<std::string> flag;
  if (request.path != kBulkPath) flag = request.path.substr(std::string_view(kFlagPrefix).size());
  if (lane.may_serve != nullptr && !*lane.may_serve) {
    return response->Respond(
        OfrepError(absl::UnavailableError("this member does not serve clients yet"), flag));
  }
  conclavepb::FlagsEvaluateRequest message;
  const std::string_view name = request.Header("conclave-config");
  message.set_name(name.empty() ? "flags" : std::string(name));
  for (std::string& layer : ItemsOf(request, "conclave-layers"))
    message.add_layers(std::move(layer));
  bool allow_stale = false;
  if (const std::string_view allowed = request.Header("conclave-allow-stale");
      !allowed.empty() && !absl::SimpleAtob(ToAbsl(allowed), &allow_stale)) {
    return response->Respond(OfrepError(
        absl::InvalidArgumentError("the header Conclave-Allow-Stale must be true or false"), flag));
  }
  message.set_allow_stale(allow_stale);
  if (flag.has_value()) message.set_flag(*flag);
  message.set_body(std::move(request.body));
  const std::string bytes = message.SerializeAsString();

  const Method* const method = lane.methods->Find("/conclavepb.Flags/Evaluate");
  CHECK(method != nullptr);
  const auto call = std::make_shared<OfrepCall>(lane, method, request, std::move(flag), response);
  response->SetListener(call);
  if (RpcObserver* const observer = lane.observer) {
    observer->OnStarted(*method);
    observer->OnMessageReceived(*method, bytes.size());
  }
  method->on_request(call, bytes);
}

}  // namespace

std::vector<HttpRoute> OfrepRoutes() {
  return {{.method = "POST", .path = kBulkPath, .serve = ServeOfrep},
          {.method = "POST", .path = kFlagPrefix, .serve = ServeOfrep}};
}

}  // namespace conclave::server
