// The server's side of SASL DIGEST-MD5 (RFC 2831), without a security layer.
// Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/zookeeper/options.h"

namespace conclave::server::zookeeper {

using SaslUsers = decltype(Options::sasl_users);

// `nonce` must be unpredictable, and must not contain a quotation mark or a backslash.
std::string DigestChallenge(std::string_view nonce);

struct SaslSuccess {
  std::string user;
  std::string token;  // proves to the client that the server knows the password
};

// Returns nullopt unless `response` answers the challenge with the password of one of `users`.
std::optional<SaslSuccess> VerifyDigestResponse(std::string_view response, std::string_view nonce,
                                                const SaslUsers& users);

}  // namespace conclave::server::zookeeper
