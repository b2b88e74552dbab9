#include "jepsen-style-tests/tools/links/socket.h"

#include <netinet/in.h>
#include <openssl/err.h>  // tidy: allow(third-party) the relay terminates TLS
#include <openssl/ssl.h>  // tidy: allow(third-party) the relay terminates TLS
#include <sys/socket.h>

#include <cerrno>

namespace conclave::links {

namespace {

// Turns the result of SSL_read or SSL_write into that of recv or send.
ssize_t AsSystemResult(SSL* tls, int result) {
  if (result > 0) return result;
  const int error = SSL_get_error(tls, result);
  ERR_clear_error();
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
  return error == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

}  // namespace

void ResetOnClose(int socket) {
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

void DropAllPackets(int socket) {
  // Packets have a TTL of 64 by default. A socket filter would need root on recent kernels.
  const int ttl = 255;
  ::setsockopt(socket, IPPROTO_IP, IP_MINTTL, &ttl, sizeof(ttl));
}

void SslDeleter::operator()(SSL* ssl) const { SSL_free(ssl); }

ssize_t Socket::Receive(char* buffer, size_t size) const {
  if (tls == nullptr) return ::recv(fd.get(), buffer, size, 0);
  return AsSystemResult(tls.get(), SSL_read(tls.get(), buffer, static_cast<int>(size)));
}

ssize_t Socket::Send(std::string_view bytes) const {
  if (tls == nullptr) return ::send(fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  const int sent = SSL_write(tls.get(), bytes.data(), static_cast<int>(bytes.size()));
  const ssize_t result = AsSystemResult(tls.get(), sent);
  return result == 0 ? -1 : result;
}

void Socket::EndOutput() const {
  if (tls != nullptr && SSL_shutdown(tls.get()) < 0) ERR_clear_error();
  ::shutdown(fd.get(), SHUT_WR);
}

}  // namespace conclave::links
