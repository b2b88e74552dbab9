// The identities of one connection, and the requests that add to them.
// Identities end with their connection, so a client sends them again after a reconnect.
#pragma once

#include <string>
#include <string_view>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "server/limits/call_source.h"
#include "server/rpc/call.h"
#include "server/zookeeper/options.h"

namespace conclave::server::zookeeper {

class Credentials {
 public:
  // Starts with the peer's address and certificate. `options` must outlive this object.
  Credentials(const Options* options, CallPeer peer);

  // Run an auth or a sasl request, whose fields are in `in`. Any error must close the connection.
  kv::tree::Error Authenticate(kv::tree::JuteReader& in);
  kv::tree::Error ContinueSasl(kv::tree::JuteReader& in, std::string& out);
  // Appends the reply of a whoAmI.
  void PutNames(std::string& out) const;

  const kv::tree::Identities& identities() const { return identities_; }
  const CallPeer& peer() const { return peer_; }
  // Returns true if the client has a certificate, has passed SASL, or is the super user. Any other
  // digest proves nothing, because every password is accepted.
  bool verified() const { return verified_; }
  // Returns the SASL and digest names for the audit log, as in "sasl:bob,digest:ann".
  std::string Users() const;
  // Returns the caller for the rate limits. Only a SASL name counts as a user.
  CallSource Source(std::string_view method) const;

 private:
  // Returns false if the identities would become too large.
  bool Add(std::string_view scheme, std::string_view id);
  bool AddVerified(std::string_view scheme, std::string_view id);

  const Options& options_;
  const CallPeer peer_;
  kv::tree::Identities identities_;
  size_t identity_bytes_ = 0;
  bool verified_ = false;
  std::string sasl_nonce_;  // of the exchange in progress
  std::string sasl_user_;   // "sasl:NAME"
};

}  // namespace conclave::server::zookeeper
