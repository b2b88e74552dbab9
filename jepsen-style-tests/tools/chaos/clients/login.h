// The credentials of the chaos clients, and the login that gets a token from a member. Credentials
// come from the environment, so that no password shows in the list of processes. On the lane.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "client/transport/transport.h"
#include "conclave/client.h"

namespace conclave::chaos {

struct Credentials {
  bool uses_tls = false;
  TlsOptions tls;
  std::string user;  // empty: the clients do not authenticate
  std::string password;
};

// Reads CONCLAVE_CHAOS_TLS (any value), _CACERT, _CERT, _KEY, _SERVER_NAME, _USER and _PASSWORD.
Credentials CredentialsFromEnvironment();

// Returns true if a member rejected a call for its token, which it does before it executes it.
bool IsStaleToken(const absl::Status& status);

// Authenticates on one connection, and retries until that succeeds or the login is destroyed.
class Login {
 public:
  // Gets each failure, and at last the token. It must not destroy the login.
  using Callback = std::function<void(absl::StatusOr<std::string> token)>;

  Login(std::shared_ptr<core::Connection> connection, const Credentials& credentials,
        Executor* lane, Callback callback);
  ~Login() { lane_->CancelTimer(retry_); }
  Login(const Login&) = delete;
  Login& operator=(const Login&) = delete;

 private:
  void Attempt();
  void OnEnd(const absl::Status& status);

  const std::shared_ptr<core::Connection> connection_;
  Executor* const lane_;
  const Callback callback_;
  std::string request_;
  std::string token_;
  Duration timeout_ = Seconds(1);
  TimerId retry_ = 0;
  std::unique_ptr<core::TransportCall> call_;  // ends before its connection
};

}  // namespace conclave::chaos
