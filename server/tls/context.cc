#include "server/tls/context.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/tls/certificates.h"

namespace conclave::server {

namespace {

// Refuses RSA keys of less than 2048 bits and signatures by SHA-1, of either end.
constexpr int kSecurityLevel = 2;

// The TLS 1.2 suites without --cipher-suites. All have forward secrecy.
constexpr char kDefaultCiphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!AESCCM";

absl::Status Wrong(const TlsFile& file, std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("--{}: {}: {}", file.flag, file.path, what));
}

std::string_view WordsFor(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "it has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "it is not yet valid";
    case X509_V_ERR_CERT_REVOKED:
      return "it is revoked";
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return "it is weak: expected RSA keys of 2048 bits or more and no SHA-1";
    case X509_V_ERR_INVALID_PURPOSE:
      return "its key usage does not allow this purpose";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "it was issued for another name";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return "it is not signed by a trusted CA";
    default:
      return X509_verify_cert_error_string(error);
  }
}

// Finds the issuer in the CA file, unless it has expired and the other end presents another
// certificate for it. OpenSSL prefers the file, so a stale copy would hide a renewed intermediate.
int FindTrustedIssuer(X509** issuer, X509_STORE_CTX* store, X509* certificate) {
  const int found = X509_STORE_CTX_get1_issuer(issuer, store, certificate);
  if (found != 1 || X509_cmp_current_time(X509_get0_notAfter(*issuer)) > 0) return found;
  const STACK_OF(X509)* const presented = X509_STORE_CTX_get0_untrusted(store);
  for (int i = 0; i < sk_X509_num(presented); ++i) {
    X509* const other = sk_X509_value(presented, i);
    if (X509_check_issued(other, certificate) == X509_V_OK && X509_cmp(other, *issuer) != 0) {
      X509_free(std::exchange(*issuer, nullptr));
      return 0;
    }
  }
  return found;
}

const SSL* SessionOf(X509_STORE_CTX* store) {
  return static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
}

// OpenSSL's verification callback. It overrides the two checks that are stricter than etcd's.
int AcceptAsEtcd(int ok, X509_STORE_CTX* store) {
  if (ok == 1) return 1;
  const int error = X509_STORE_CTX_get_error(store);
  X509* const certificate = X509_STORE_CTX_get_current_cert(store);
  bool accepted = false;
  if (error == X509_V_ERR_INVALID_PURPOSE) {
    // Only the extended key usage counts. Without that extension all bits are set. OpenSSL checks
    // separately that each issuer is a CA that may sign certificates.
    const uint32_t wanted = SSL_is_server(SessionOf(store)) == 1 ? XKU_SSL_CLIENT : XKU_SSL_SERVER;
    accepted = (X509_get_extended_key_usage(certificate) & (wanted | XKU_ANYEKU)) != 0;
  } else if (error == X509_V_ERR_HOSTNAME_MISMATCH) {
    X509_VERIFY_PARAM* const wanted = X509_STORE_CTX_get0_param(store);
    for (int i = 0; const char* const host = X509_VERIFY_PARAM_get0_host(wanted, i); ++i) {
      accepted |= IsValidForName(certificate, host);
    }
  }
  if (accepted) X509_STORE_CTX_set_error(store, X509_V_OK);
  return accepted ? 1 : 0;
}

Expiry EarliestExpiry(const std::vector<CertificatePtr>& certificates) {
  std::vector<Expiry> all;
  all.reserve(certificates.size());
  for (const CertificatePtr& certificate : certificates) all.push_back(ExpiryOf(certificate.get()));
  return *std::ranges::min_element(all, {}, &Expiry::time);
}

// OpenSSL completes a certificate without a chain from the CA file, and verifies the result, in
// every handshake. Prevents that if it would add only the root. An intermediate CA must still be
// chosen each time, because its renewal may be in the file too.
void SkipNeedlessChain(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  if (chain != nullptr) return;
  SSL_CTX_build_cert_chain(context,
                           SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  SSL_CTX_get0_chain_certs(context, &chain);
  if (sk_X509_num(chain) > 0) SSL_CTX_clear_chain_certs(context);
  ERR_clear_error();
}

// Go knows this one without its end.
std::string FullName(const std::string& name) {
  return name.ends_with("_CHACHA20_POLY1305") ? name + "_SHA256" : name;
}

}  // namespace

absl::StatusOr<std::string> CipherListOf(const std::vector<std::string>& names) {
  std::string list;
  for (const std::string& name : names) {
    const std::string_view known = OPENSSL_cipher_name(FullName(name).c_str());
    if (known == "(NONE)") return absl::InvalidArgumentError(ToAbsl(name));
    if (known.starts_with("TLS_")) continue;
    list += (list.empty() ? "" : ":") + std::string(known);
  }
  return list;
}

TlsContext::TlsContext(const TlsSettings& settings, TlsEnd end)
    : settings_(settings),
      end_(end),
      context_(SSL_CTX_new(end == TlsEnd::kAcceptor ? TLS_server_method() : TLS_client_method())) {
  CHECK(context_ != nullptr);
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Make(const TlsSettings& settings,
                                                                   TlsEnd end,
                                                                   const TlsFiles& files) {
  std::shared_ptr<TlsContext> made(new TlsContext(settings, end));
  SSL_CTX* const context = made->context_.get();
  SSL_CTX_set_security_level(context, kSecurityLevel);
  // Who resumes a session is not asked for its certificate, which may have been revoked since.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  // Every protocol above knows by itself whether something is missing at the end.
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                   SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  absl::Status status = made->SetVersions();
  if (status.ok()) status = made->SetOwnCertificate(files);
  if (status.ok()) status = made->SetAuthorities(files.authorities);
  if (status.ok() && files.revoked.given()) {
    absl::StatusOr<RevocationLists> revoked = RevocationLists::Parse(files.revoked.content);
    if (!revoked.ok()) return Wrong(files.revoked, MessageOf(revoked.status()));
    made->revoked_ = *std::move(revoked);
    made->trust_->SetRevoked(made->revoked_.Entries());
  }
  if (!status.ok()) return status;
  SkipNeedlessChain(context);
  made->SetRules();
  return made;
}

absl::Status TlsContext::SetVersions() {
  const auto number = [](const std::string& name) {
    return name == "TLS1.2" ? TLS1_2_VERSION : name == "TLS1.3" ? TLS1_3_VERSION : 0;
  };
  CHECK(SSL_CTX_set_min_proto_version(context_.get(), number(settings_.min_version)) == 1);
  CHECK(SSL_CTX_set_max_proto_version(context_.get(), number(settings_.max_version)) == 1);
  const absl::StatusOr<std::string> ciphers = CipherListOf(settings_.cipher_suites);
  if (!ciphers.ok()) {
    return absl::InvalidArgumentError(
        fmt::format("--cipher-suites: unexpected TLS cipher suite \"{}\": expected the name of a "
                    "secure suite, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
                    MessageOf(ciphers.status())));
  }
  const char* const list = ciphers->empty() ? kDefaultCiphers : ciphers->c_str();
  CHECK(SSL_CTX_set_cipher_list(context_.get(), list) == 1);
  return absl::OkStatus();
}

absl::Status TlsContext::SetOwnCertificate(const TlsFiles& files) {
  if (!files.certificate.given()) return absl::OkStatus();
  absl::StatusOr<std::vector<CertificatePtr>> chain = ParseCertificates(files.certificate.content);
  if (!chain.ok()) return Wrong(files.certificate, MessageOf(chain.status()));
  own_expiry_ = EarliestExpiry(*chain);
  trust_->SetOwnCertificate(chain->front().get());
  const absl::StatusOr<KeyPtr> key = ParsePrivateKey(files.key.content);
  if (!key.ok()) return Wrong(files.key, MessageOf(key.status()));
  ERR_clear_error();
  if (SSL_CTX_use_certificate(context_.get(), chain->front().get()) != 1) {
    return Wrong(files.certificate, TakeOpensslError());
  }
  if (X509_check_private_key(chain->front().get(), key->get()) != 1) {
    TakeOpensslError();
    return Wrong(files.key, "it is not the key of the certificate in " + files.certificate.path);
  }
  if (SSL_CTX_use_PrivateKey(context_.get(), key->get()) != 1) {
    return Wrong(files.key, TakeOpensslError());
  }
  for (size_t i = 1; i < chain->size(); ++i) {
    if (SSL_CTX_add1_chain_cert(context_.get(), (*chain)[i].get()) != 1) {
      return Wrong(files.certificate, TakeOpensslError());
    }
  }
  return absl::OkStatus();
}

absl::Status TlsContext::SetAuthorities(const TlsFile& file) {
  if (!file.given()) {
    SSL_CTX_set_default_verify_paths(context_.get());
    ERR_clear_error();
    return absl::OkStatus();
  }
  const absl::StatusOr<std::vector<CertificatePtr>> trusted = ParseCertificates(file.content);
  if (!trusted.ok()) return Wrong(file, MessageOf(trusted.status()));
  ca_expiry_ = EarliestExpiry(*trusted);
  X509_STORE* const store = SSL_CTX_get_cert_store(context_.get());
  X509_STORE_set_get_issuer(store, FindTrustedIssuer);
  for (const CertificatePtr& authority : *trusted) {
    X509_STORE_add_cert(store, authority.get());  // fails only for what cannot be a certificate
    trust_->AddCa(authority.get());
    // Clients with several certificates choose by these names.
    if (end_ == TlsEnd::kAcceptor) SSL_CTX_add_client_CA(context_.get(), authority.get());
  }
  ERR_clear_error();
  return absl::OkStatus();
}

void TlsContext::SetRules() {
  SSL_CTX* const context = context_.get();
  // As Go has it: whatever is in the file is trusted, be it an authority below another one.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  const bool verifies =
      end_ == TlsEnd::kAcceptor ? settings_.wants_client_certificate : settings_.verifies_servers;
  if (verifies) {
    const int required =
        settings_.client_certificate_optional ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | required, AcceptAsEtcd);
    SSL_CTX_set_cert_verify_callback(context, &TlsContext::Verify, this);
  } else {
    SSL_CTX_set_verify(context, SSL_VERIFY_NONE, nullptr);
  }
  if (end_ == TlsEnd::kAcceptor && !settings_.protocols.empty()) {
    SSL_CTX_set_alpn_select_cb(context, &TlsContext::ChooseProtocol, this);
  }
}

SslPtr TlsContext::NewSession(HandshakeNotes* notes) const {
  SslPtr ssl(SSL_new(context_.get()));
  CHECK(ssl != nullptr);
  SSL_set_app_data(ssl.get(), notes);
  return ssl;
}

bool TlsContext::expired() const {
  const X509* const own = SSL_CTX_get0_certificate(context_.get());
  return own != nullptr && X509_cmp_current_time(X509_get0_notAfter(own)) < 0;
}

int TlsContext::Verify(X509_STORE_CTX* store, void* context) {
  const bool good =
      X509_verify_cert(store) == 1 && static_cast<const TlsContext*>(context)->Allows(store);
  if (good) return 1;
  const int error = X509_STORE_CTX_get_error(store);
  // Of a chain the certificate that is at fault.
  const X509* certificate = X509_STORE_CTX_get_current_cert(store);
  if (certificate == nullptr) certificate = X509_STORE_CTX_get0_cert(store);
  const bool of_time =
      error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID;
  static_cast<HandshakeNotes*>(SSL_get_app_data(SessionOf(store)))->refusal =
      fmt::format("the certificate {} is refused: {}",
                  certificate != nullptr ? DescribeCertificate(certificate, of_time) : "shown",
                  WordsFor(error));
  return 0;
}

bool TlsContext::Allows(X509_STORE_CTX* store) const {
  const auto refuse = [store](X509* certificate, int error) {
    X509_STORE_CTX_set_current_cert(store, certificate);
    X509_STORE_CTX_set_error(store, error);
    return false;
  };
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(store);
  if (X509* const revoked = revoked_.FindRevoked(chain)) {
    return refuse(revoked, X509_V_ERR_CERT_REVOKED);
  }
  X509* const leaf = sk_X509_value(chain, 0);
  const std::vector<std::string>& common_names = settings_.allowed_common_names;
  const bool name_allowed =
      common_names.empty() || std::find(common_names.begin(), common_names.end(),
                                        NamesOf(leaf).common_name) != common_names.end();
  const std::vector<std::string>& hosts = settings_.allowed_hostnames;
  const bool host_allowed =
      hosts.empty() || std::any_of(hosts.begin(), hosts.end(), [leaf](const std::string& host) {
        return IsValidForName(leaf, host);
      });
  return (name_allowed && host_allowed) || refuse(leaf, X509_V_ERR_HOSTNAME_MISMATCH);
}

int TlsContext::ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                               const unsigned char* offered, unsigned int offered_size,
                               void* context) {
  const std::string_view list(reinterpret_cast<const char*>(offered), offered_size);
  static_cast<HandshakeNotes*>(SSL_get_app_data(ssl))->offered_http1 =
      list.find("\x08http/1.1") != std::string_view::npos;
  for (const std::string& wanted : static_cast<const TlsContext*>(context)->settings_.protocols) {
    for (size_t at = 0; at < list.size(); at += 1 + static_cast<unsigned char>(list[at])) {
      const std::string_view name = list.substr(at + 1, static_cast<unsigned char>(list[at]));
      if (name != wanted) continue;
      *chosen = offered + at + 1;
      *chosen_size = static_cast<unsigned char>(name.size());
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_NOACK;  // as in etcd, it is served by what it turns out to speak
}

}  // namespace conclave::server
