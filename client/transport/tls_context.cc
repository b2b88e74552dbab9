#include "client/transport/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "client/transport/tls_files.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

// OpenSSL's verification callback. It overrides a name mismatch that a short wildcard explains.
int AcceptShortWildcard(int ok, X509_STORE_CTX* store) {
  if (ok == 1 || X509_STORE_CTX_get_error(store) != X509_V_ERR_HOSTNAME_MISMATCH) return ok;
  const char* const host = X509_VERIFY_PARAM_get0_host(X509_STORE_CTX_get0_param(store), 0);
  if (!IsValidForHost(X509_STORE_CTX_get0_cert(store), host)) return 0;
  X509_STORE_CTX_set_error(store, X509_V_OK);
  return 1;
}

bool UseIdentity(SSL_CTX* context, const ParsedTlsFiles& files) {
  bool used = SSL_CTX_use_certificate(context, files.chain.front().get()) == 1 &&
              SSL_CTX_use_PrivateKey(context, files.key.get()) == 1;
  for (size_t i = 1; used && i < files.chain.size(); ++i) {
    used = SSL_CTX_add1_chain_cert(context, files.chain[i].get()) == 1;
  }
  return used;
}

}  // namespace

absl::StatusOr<std::shared_ptr<ssl_ctx_st>> MakeTlsContext(const TlsOptions& options) {
  const absl::StatusOr<ParsedTlsFiles> files = ParseTlsFiles(options);
  if (!files.ok()) return files.status();
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  CHECK(context != nullptr);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, AcceptShortWildcard);
  // Every certificate in the CA file is trusted, an intermediate CA too.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if (files->authorities.empty()) SSL_CTX_set_default_verify_paths(context.get());
  for (const std::shared_ptr<X509>& authority : files->authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), authority.get());
  }
  ERR_clear_error();
  if (files->chain.empty() || UseIdentity(context.get(), *files)) return context;
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return absl::FailedPreconditionError(fmt::format("cannot use {}: {}", options.cert_file,
                                                   reason != nullptr ? reason : "unknown reason"));
}

void ExpectServerName(ssl_st* connection, std::string host) {
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(connection), host.c_str()) == 1) return;
  ERR_clear_error();
  SSL_set1_host(connection, host.c_str());
  SSL_set_tlsext_host_name(connection, host.c_str());
}

}  // namespace conclave::core
