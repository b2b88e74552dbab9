// What handshakes are made with: one end's certificate, key, trusted authorities and rules, as the
// files had them when it was made. Never changes; new files make a new one (context_source.h), and
// what was begun with the old one goes on with it. Any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/tls/expiry.h"
#include "server/tls/openssl.h"
#include "server/tls/revocation.h"
#include "server/tls/settings.h"

namespace conclave::server {

enum class TlsEnd { kAcceptor, kDialer };

// A file that a flag names, and what it held.
struct TlsFile {
  std::string flag;  // without dashes; empty: not given
  std::string path;
  std::string content;

  bool given() const { return !flag.empty(); }
};

struct TlsFiles {
  TlsFile certificate;
  TlsFile key;
  TlsFile authorities;
  TlsFile revoked;
};

// The results of a handshake that OpenSSL does not keep.
struct HandshakeNotes {
  std::string refusal;  // why the other end's certificate was rejected
  bool offered_http1 = false;
};

class TlsContext {
 public:
  // Errors are one line that names the flag and the file.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Make(const TlsSettings& settings,
                                                                TlsEnd end, const TlsFiles& files);
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // Returns the state of one connection. The context and `notes` must outlive its handshake.
  SslPtr NewSession(HandshakeNotes* notes) const;
  // Whether this end's own certificate is past its time: it is shown, but others will refuse it.
  bool expired() const;
  // Return the earliest expiry in the own chain and in the CA file, or nothing without that file.
  const std::optional<Expiry>& own_expiry() const { return own_expiry_; }
  const std::optional<Expiry>& ca_expiry() const { return ca_expiry_; }
  // Returns the loaded CAs and revocations.
  std::shared_ptr<const TlsTrust> trust() const { return trust_; }
  // Returns true if a certificate of a verified chain is revoked.
  bool Revokes(const STACK_OF(X509) * chain) const {
    return revoked_.FindRevoked(chain) != nullptr;
  }

 private:
  TlsContext(const TlsSettings& settings, TlsEnd end);

  absl::Status SetVersions();
  absl::Status SetOwnCertificate(const TlsFiles& files);
  absl::Status SetAuthorities(const TlsFile& file);
  void SetRules();

  static int Verify(X509_STORE_CTX* store, void* context);
  // Of a chain that leads to a trusted authority: whether the other rules allow it. Else the error
  // is set in `store`.
  bool Allows(X509_STORE_CTX* store) const;
  static int ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned int offered_size, void* context);

  const TlsSettings settings_;
  const TlsEnd end_;
  const SslContextPtr context_;
  RevocationLists revoked_;
  std::optional<Expiry> own_expiry_;
  std::optional<Expiry> ca_expiry_;
  const std::shared_ptr<TlsTrust> trust_ = std::make_shared<TlsTrust>();
};

// OpenSSL's list of cipher suites for their IANA names; InvalidArgument with the first unknown one.
// Suites of TLS 1.3 are left out: they cannot be chosen.
absl::StatusOr<std::string> CipherListOf(const std::vector<std::string>& names);

}  // namespace conclave::server
