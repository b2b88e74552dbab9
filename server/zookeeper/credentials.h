// The identities of one connection, and the requests that add to them.
// Identities end with their connection, so a client sends them again after a reconnect.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "server/kerberos/acceptor.h"
#include "server/limits/call_source.h"
#include "server/rpc/call.h"
#include "server/zookeeper/options.h"

namespace conclave::server::zookeeper {

// The outcome of an auth or a sasl request.
struct AuthResult {
  // Any error must close the connection. Unavailable means that the client is not at fault.
  absl::Status status = {};
  absl::Status audited = {};  // the same outcome, in the words of the audit log
  std::string body = {};      // of the reply
  bool added_identity = false;
};

class Credentials {
 public:
  // Starts with the peer's address and certificate. `options` must outlive this object.
  Credentials(const Options* options, CallPeer peer);

  // Runs an auth request, whose fields are in `in`.
  AuthResult Authenticate(kv::tree::JuteReader in);
  // Runs a sasl request. Calls `done` at once, or for Kerberos later on `executor`. `done` must
  // keep this object alive.
  void ContinueSasl(kv::tree::JuteReader in, Executor* executor,
                    absl::AnyInvocable<void(const AuthResult&)> done);
  // Appends the reply of a whoAmI.
  void PutNames(std::string& out) const;

  const kv::tree::Identities& identities() const { return identities_; }
  const CallPeer& peer() const { return peer_; }
  // Returns true if the client has a certificate, has passed SASL, or is the super user. Any other
  // digest proves nothing, because every password is accepted.
  bool verified() const { return verified_; }
  // Returns the SASL and digest names for the audit log, as in "sasl:bob,digest:ann". A
  // principal that was shortened follows as "kerberos:bob/host@REALM".
  std::string Users() const;
  // Returns the caller for the rate limits. Only a SASL name counts as a user.
  CallSource Source(std::string_view method) const;

 private:
  // Returns false if the identities would become too large.
  bool Add(std::string_view scheme, std::string_view id);
  bool AddVerified(std::string_view scheme, std::string_view id);
  AuthResult ContinueDigestMd5(std::string_view token);
  AuthResult OnKerberosStep(const absl::StatusOr<kerberos::Step>& step);
  // Adds the identity of a SASL login. `token` is the last one for the client.
  AuthResult FinishSasl(const std::string& user, std::optional<std::string_view> token);

  const Options& options_;
  const CallPeer peer_;
  kv::tree::Identities identities_;
  size_t identity_bytes_ = 0;
  bool verified_ = false;
  std::string sasl_nonce_;                           // of the DIGEST-MD5 login in progress
  std::unique_ptr<kerberos::Login> kerberos_login_;  // in progress
  std::string sasl_user_;                            // "sasl:NAME"
  std::string shortened_principal_;                  // of the last Kerberos login
};

}  // namespace conclave::server::zookeeper
