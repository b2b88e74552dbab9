#include "server/zookeeper/credentials.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/zookeeper/audit.h"
#include "server/zookeeper/digests.h"
#include "server/zookeeper/sasl.h"

namespace conclave::server::zookeeper {
namespace {

using kv::tree::Identity;

// Every log entry of a connection carries its identities.
constexpr size_t kIdentityBytesMax = 16 << 10;
constexpr size_t kNonceBytes = 30;
// The protocol does not name the mechanism, but the first token of GSSAPI begins with this byte.
constexpr char kGssapiTag = 0x60;

AuthResult Rejected(std::string_view why) {
  return {.status = absl::UnauthenticatedError(fmt::format("authentication failed: {}", why)),
          .audited = StatusOf(kv::tree::Error::kAuthFailed)};
}

AuthResult RejectedAsTooLarge() { return Rejected("the connection's identities exceed 16 KiB"); }

AuthResult WithToken(std::optional<std::string_view> token) {
  AuthResult result;
  kv::tree::PutBuffer(result.body, token);
  return result;
}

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
  if (!peer_.has_certificate) return;
  // ACLs of release 0a9ce963 have the first spelling, and those of ZooKeeper the second. An `auth`
  // entry stores both, so it also admits its owner on an older member and after an export.
  AddVerified("x509", peer_.certificate_subject);
  if (!peer_.certificate_java_subject.empty()) AddVerified("x509", peer_.certificate_java_subject);
}

bool Credentials::Add(std::string_view scheme, std::string_view id) {
  Identity identity{std::string(scheme), std::string(id)};
  if (std::ranges::count(identities_, identity) > 0) return true;
  if (identity_bytes_ + scheme.size() + id.size() > kIdentityBytesMax) return false;
  identity_bytes_ += scheme.size() + id.size();
  identities_.push_back(std::move(identity));
  return true;
}

bool Credentials::AddVerified(std::string_view scheme, std::string_view id) {
  verified_ = true;
  const bool is_super = !id.empty() && id == options_.super_user;
  return Add(scheme, id) && (!is_super || Add(kv::tree::kSuperScheme, ""));
}

AuthResult Credentials::Authenticate(kv::tree::JuteReader in) {
  in.Int();  // an unused type
  const std::string_view scheme = in.String();
  const std::string_view secret = in.String();
  if (!in.ok()) return Rejected("the request is malformed");
  if (scheme == "ip" || (scheme == "x509" && peer_.has_certificate)) return {};
  if (scheme != "digest") return Rejected("expected the scheme digest");
  const size_t before = identities_.size();
  const std::string id =
      fmt::format("{}:{}", UserOfDigest(secret), absl::Base64Escape(Sha1(secret)));
  if (SameSecret(id, options_.super_digest)) {
    verified_ = true;
    Add(kv::tree::kSuperScheme, "");
  }
  if (!Add(scheme, id)) return RejectedAsTooLarge();
  return {.added_identity = identities_.size() > before};
}

void Credentials::ContinueSasl(kv::tree::JuteReader in, Executor* executor,
                               absl::AnyInvocable<void(const AuthResult&)> done) {
  const std::string_view token = in.String();
  if (!in.ok()) return done(Rejected("the request is malformed"));
  if (options_.sasl_users.empty() && options_.kerberos == nullptr) {
    return done(WithToken(std::nullopt));
  }
  if (kerberos_login_ == nullptr) {
    if (!sasl_nonce_.empty() || !token.starts_with(kGssapiTag)) {
      return done(ContinueDigestMd5(token));
    }
    if (options_.kerberos == nullptr) {
      return done(Rejected("the client uses Kerberos; set --zookeeper-kerberos-keytab"));
    }
    kerberos_login_ = options_.kerberos->NewLogin();
  }
  kerberos_login_->Continue(
      std::string(token), executor,
      [this, done = std::move(done)](const absl::StatusOr<kerberos::Step>& step) mutable {
        done(OnKerberosStep(step));
      });
}

AuthResult Credentials::ContinueDigestMd5(std::string_view token) {
  if (options_.sasl_users.empty()) {
    return Rejected("expected Kerberos, because --zookeeper-sasl-users-file lists no users");
  }
  const std::string nonce = std::exchange(sasl_nonce_, {});
  if (nonce.empty()) {
    // An initial response is ignored, as RFC 2831 allows in section 2.2.2.
    sasl_nonce_ = absl::Base64Escape(options_.random_bytes(kNonceBytes));
    return WithToken(DigestChallenge(sasl_nonce_));
  }
  const std::optional<SaslSuccess> success =
      VerifyDigestResponse(token, nonce, options_.sasl_users);
  if (success) return FinishSasl(success->user, success->token);
  return Rejected("expected SASL DIGEST-MD5 with a password from --zookeeper-sasl-users-file");
}

AuthResult Credentials::OnKerberosStep(const absl::StatusOr<kerberos::Step>& step) {
  if (step.ok() && step->challenge) return WithToken(*step->challenge);
  kerberos_login_.reset();
  if (!step.ok()) {
    const absl::Status status(step.status().code(),
                              fmt::format("Kerberos login failed: {}", MessageOf(step.status())));
    return {.status = status, .audited = status};
  }
  shortened_principal_ = step->principal == step->user ? "" : step->principal;
  // Java's client waits for a null token.
  return FinishSasl(step->user, std::nullopt);
}

AuthResult Credentials::FinishSasl(const std::string& user, std::optional<std::string_view> token) {
  const size_t before = identities_.size();
  if (!AddVerified("sasl", user)) return RejectedAsTooLarge();
  sasl_user_ = "sasl:" + user;
  AuthResult result = WithToken(token);
  result.added_identity = identities_.size() > before;
  return result;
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
  if (!shortened_principal_.empty()) users += ",kerberos:" + shortened_principal_;
  return users;
}

CallSource Credentials::Source(std::string_view method) const {
  return {.user = sasl_user_,
          .certificate = peer_.certificate_name,
          .address = peer_.address,
          .method = method};
}

}  // namespace conclave::server::zookeeper
