#include "server/zookeeper/credentials.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "fmt/format.h"
#include "server/zookeeper/digests.h"
#include "server/zookeeper/sasl.h"

namespace conclave::server::zookeeper {
namespace {

using kv::tree::Error;
using kv::tree::Identity;

// Every log entry of a connection carries its identities.
constexpr size_t kIdentityBytesMax = 16 << 10;
constexpr size_t kNonceBytes = 30;

std::string_view UserOfDigest(std::string_view digest) {
  return digest.substr(0, digest.find(':'));
}

std::string_view ShownName(const Identity& identity) {
  return identity.scheme == "digest" ? UserOfDigest(identity.id) : identity.id;
}

}  // namespace

Credentials::Credentials(const Options* options, CallPeer peer)
    : options_(*options), peer_(std::move(peer)) {
  if (!peer_.address.empty()) Add("ip", peer_.address);
  if (peer_.has_certificate) AddVerified("x509", peer_.certificate_subject);
}

bool Credentials::Add(std::string_view scheme, std::string_view id) {
  Identity identity{std::string(scheme), std::string(id)};
  if (std::ranges::count(identities_, identity) > 0) return true;
  identity_bytes_ += scheme.size() + id.size();
  if (identity_bytes_ > kIdentityBytesMax) return false;
  identities_.push_back(std::move(identity));
  return true;
}

bool Credentials::AddVerified(std::string_view scheme, std::string_view id) {
  verified_ = true;
  const bool is_super = !id.empty() && id == options_.super_user;
  return Add(scheme, id) && (!is_super || Add(kv::tree::kSuperScheme, ""));
}

Error Credentials::Authenticate(kv::tree::JuteReader& in) {
  in.Int();  // an unused type
  const std::string_view scheme = in.String();
  const std::string_view secret = in.String();
  if (!in.ok()) return Error::kAuthFailed;
  if (scheme == "ip" || (scheme == "x509" && peer_.has_certificate)) return Error::kOk;
  if (scheme != "digest") return Error::kAuthFailed;
  const std::string id =
      fmt::format("{}:{}", UserOfDigest(secret), absl::Base64Escape(Sha1(secret)));
  if (SameSecret(id, options_.super_digest)) {
    verified_ = true;
    Add(kv::tree::kSuperScheme, "");
  }
  return Add(scheme, id) ? Error::kOk : Error::kAuthFailed;
}

Error Credentials::ContinueSasl(kv::tree::JuteReader& in, std::string& out) {
  const std::string_view token = in.String();
  if (!in.ok()) return Error::kAuthFailed;
  if (options_.sasl_users.empty()) {
    kv::tree::PutBuffer(out, std::nullopt);
    return Error::kOk;
  }
  const std::string nonce = std::exchange(sasl_nonce_, {});
  if (nonce.empty()) {
    if (!token.empty()) return Error::kAuthFailed;  // another mechanism
    sasl_nonce_ = absl::Base64Escape(options_.random_bytes(kNonceBytes));
    kv::tree::PutString(out, DigestChallenge(sasl_nonce_));
    return Error::kOk;
  }
  const std::optional<SaslSuccess> success =
      VerifyDigestResponse(token, nonce, options_.sasl_users);
  if (!success || !AddVerified("sasl", success->user)) return Error::kAuthFailed;
  sasl_user_ = "sasl:" + success->user;
  kv::tree::PutString(out, success->token);
  return Error::kOk;
}

void Credentials::PutNames(std::string& out) const {
  kv::tree::PutCount(out, identities_.size());
  for (const Identity& identity : identities_) {
    kv::tree::PutString(out, identity.scheme);
    kv::tree::PutString(out, ShownName(identity));
  }
}

std::string Credentials::Users() const {
  std::string users;
  for (const Identity& identity : identities_) {
    if (identity.scheme != "sasl" && identity.scheme != "digest") continue;
    users += fmt::format("{}{}:{}", users.empty() ? "" : ",", identity.scheme, ShownName(identity));
  }
  return users;
}

CallSource Credentials::Source(std::string_view method) const {
  return {.user = sasl_user_,
          .certificate = peer_.certificate_name,
          .address = peer_.address,
          .method = method};
}

}  // namespace conclave::server::zookeeper
