#include "jepsen-style-tests/tools/chaos/clients/login.h"

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::chaos {

namespace {

constexpr Duration kLoginRetryDelay = Milliseconds(50);
constexpr Duration kLoginTimeoutMax = Seconds(16);

std::string ChaosVariable(const std::string& name) {
  const char* const value = std::getenv(("CONCLAVE_CHAOS_" + name).c_str());
  return value == nullptr ? "" : value;
}

}  // namespace

Credentials CredentialsFromEnvironment() {
  return {.uses_tls = !ChaosVariable("TLS").empty(),
          .tls = {.ca_file = ChaosVariable("CACERT"),
                  .cert_file = ChaosVariable("CERT"),
                  .key_file = ChaosVariable("KEY"),
                  .server_name = ChaosVariable("SERVER_NAME")},
          .user = ChaosVariable("USER"),
          .password = ChaosVariable("PASSWORD")};
}

bool IsStaleToken(const absl::Status& status) {
  const std::string_view text = MessageOf(status);
  return text == "etcdserver: invalid auth token" ||
         text == "etcdserver: revision of auth store is old";
}

Login::Login(std::shared_ptr<core::Connection> connection, const Credentials& credentials,
             Executor* lane, Callback callback)
    : connection_(std::move(connection)), lane_(lane), callback_(std::move(callback)) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(credentials.user);
  request.set_password(credentials.password);
  request_ = request.SerializeAsString();
  Attempt();
}

void Login::Attempt() {
  core::CallStart start{.method = "/etcdserverpb.Auth/Authenticate", .message = request_};
  start.metadata.emplace_back("hasleader", "true");
  auto on_message = [this](const std::string& message) {
    etcdserverpb::AuthenticateResponse response;
    if (response.ParseFromString(message)) token_ = response.token();
    call_->ReadNext();
  };
  call_ = connection_->Begin(
      std::move(start),
      {.message = on_message, .end = [this](const core::CallEnd& end) { OnEnd(end.status); }});
  // An election can drop the request. The timeout grows because a password check may be slow.
  retry_ = lane_->RunAt(lane_->Now() + timeout_, [this] {
    timeout_ = std::min(2 * timeout_, kLoginTimeoutMax);
    Attempt();
  });
}

void Login::OnEnd(const absl::Status& status) {
  lane_->CancelTimer(retry_);
  if (status.ok()) return callback_(token_);
  retry_ = lane_->RunAt(lane_->Now() + kLoginRetryDelay, [this] { Attempt(); });
  callback_(status);
}

}  // namespace conclave::chaos
