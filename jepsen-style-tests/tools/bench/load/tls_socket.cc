#include "jepsen-style-tests/tools/bench/load/tls_socket.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "base/check.h"
#include "base/text.h"
#include "client/transport/tls_context.h"
#include "fmt/format.h"

namespace conclave::client {

std::shared_ptr<ssl_ctx_st> MakeLoadTls(const LoadTls& files, bool offers_http2) {
  if (files.ca_file.empty() && files.cert_file.empty() && !files.required) return nullptr;
  std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL
  const absl::StatusOr<std::shared_ptr<SSL_CTX>> context = core::MakeTlsContext(
      {.ca_file = files.ca_file, .cert_file = files.cert_file, .key_file = files.key_file});
  if (!context.ok()) {
    fmt::print(stderr, "Error: {}\n", MessageOf(context.status()));
    std::exit(EXIT_FAILURE);
  }
  SSL_CTX* const made = context->get();
  SSL_CTX_set_mode(made, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(made, 1);
  SSL_CTX_set_options(made, SSL_OP_IGNORE_UNEXPECTED_EOF);
  const unsigned char protocols[] = {2, 'h', '2'};
  if (offers_http2) SSL_CTX_set_alpn_protos(made, protocols, sizeof(protocols));
  return *context;
}

TlsSocket::TlsSocket(int socket, const std::shared_ptr<ssl_ctx_st>& context,
                     const std::string& host)
    : socket_(socket) {
  if (context == nullptr) return;
  ssl_.reset(SSL_new(context.get()), SSL_free);
  CHECK(ssl_ != nullptr && SSL_set_fd(ssl_.get(), socket) == 1);
  SSL_set_connect_state(ssl_.get());
  core::ExpectServerName(ssl_.get(), host);
}

std::ptrdiff_t TlsSocket::Receive(char* buffer, std::size_t size) {
  if (ssl_ == nullptr) return recv(socket_, buffer, size, 0);
  ERR_clear_error();
  std::size_t got = 0;
  const int result = SSL_read_ex(ssl_.get(), buffer, size, &got);
  return Outcome(result, got);
}

std::ptrdiff_t TlsSocket::Send(std::string_view bytes) {
  if (ssl_ == nullptr) return send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  ERR_clear_error();
  std::size_t sent = 0;
  const int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &sent);
  return Outcome(result, sent);
}

std::string TlsSocket::DescribeLoss() const {
  return tls_failure_.empty() ? "the connection was lost" : "TLS failed: " + tls_failure_;
}

std::ptrdiff_t TlsSocket::Outcome(int result, std::size_t bytes) {
  if (result == 1) return static_cast<std::ptrdiff_t>(bytes);
  const int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_ZERO_RETURN) return 0;
  if (error == SSL_ERROR_SSL && tls_failure_.empty()) {
    const long verified = SSL_get_verify_result(ssl_.get());
    const char* const reason = verified != X509_V_OK ? X509_verify_cert_error_string(verified)
                                                     : ERR_reason_error_string(ERR_peek_error());
    if (reason != nullptr) tls_failure_ = reason;
  }
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
  return -1;
}

}  // namespace conclave::client
