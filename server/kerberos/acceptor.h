// The interfaces through which a protocol authenticates its clients with Kerberos (SASL GSSAPI).
// All calls are made on one executor, and none of them blocks.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/executor.h"

namespace conclave::server::kerberos {

// The answer to one token of a client.
struct Step {
  std::optional<std::string> challenge = {};  // nullopt once the client is authenticated
  std::string principal = {};                 // set at the end, as in "kafka/host@REALM"
  std::string user = {};                      // the principal after shortening
};

// The login of one client. It is over after an error, or after a step without a challenge.
class Login {
 public:
  // Unauthenticated means that the client was rejected. After Unavailable it should retry.
  using Done = absl::AnyInvocable<void(absl::StatusOr<Step>)>;

  virtual ~Login() = default;
  // Posts `done` to `caller`, unless the acceptor is destroyed first. Only one call may be in
  // progress at a time.
  virtual void Continue(std::string token, Executor* caller, Done done) = 0;
};

class Acceptor {
 public:
  virtual ~Acceptor() = default;
  // Returns a login that expects the client's first token. It may outlive the acceptor.
  virtual std::unique_ptr<Login> NewLogin() = 0;
};

}  // namespace conclave::server::kerberos
