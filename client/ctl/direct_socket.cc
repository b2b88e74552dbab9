#include "client/ctl/direct_socket.h"

#include <fmt/format.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <memory>

#include "client/transport/endpoint.h"
#include "client/transport/tls_context.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kResponseBytesMax = 16 << 20;
constexpr std::chrono::seconds kSocketTimeout(1);

using TlsSession = std::unique_ptr<SSL, decltype(&SSL_free)>;

// A TLS connection to the member that the address names, or none.
TlsSession Shake(const DirectSocket& socket, const SocketAddress& address,
                 const TlsOptions& options) {
  TlsSession none(nullptr, SSL_free);
  const absl::StatusOr<std::shared_ptr<SSL_CTX>> context = core::MakeTlsContext(options);
  if (!context.ok()) return none;
  TlsSession tls(SSL_new(context->get()), SSL_free);
  core::ExpectServerName(tls.get(),
                         options.server_name.empty() ? address.host : options.server_name);
  SSL_set_fd(tls.get(), socket.fd());
  return SSL_connect(tls.get()) == 1 ? std::move(tls) : std::move(none);
}

}  // namespace

std::optional<SocketAddress> ParseSocketAddress(std::string_view endpoint) {
  const absl::StatusOr<core::Endpoint> parsed = core::ParseEndpoint(endpoint);
  if (!parsed.ok() || !parsed->path.empty()) return std::nullopt;
  SocketAddress address;
  address.tls = parsed->tls;
  address.host = parsed->host;
  address.port = std::to_string(parsed->port);
  return address;
}

DirectSocket::DirectSocket(const SocketAddress& address) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(address.host.c_str(), address.port.c_str(), &wanted, &found) != 0) return;
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  for (const addrinfo* each = found; each != nullptr && !fd_.valid(); each = each->ai_next) {
    fd_.Reset(socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const timeval limit{kSocketTimeout.count(), 0};
    setsockopt(fd(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    setsockopt(fd(), SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    if (connect(fd(), each->ai_addr, each->ai_addrlen) != 0) fd_.Reset();
  }
}

void BlockSigpipe() {
  sigset_t broken;
  sigemptyset(&broken);
  sigaddset(&broken, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &broken, nullptr);
}

std::string HttpGet(const DirectSocket& socket, ssl_st* tls, const SocketAddress& address,
                    std::string_view path) {
  // With HTTP/1.0 the response is not chunked, and the server closes the connection after it.
  const std::string request =
      fmt::format("GET {} HTTP/1.0\r\nHost: {}:{}\r\n\r\n", path, address.host, address.port);
  const auto size = static_cast<int>(request.size());
  const bool sent = tls == nullptr ? send(socket.fd(), request.data(), request.size(),
                                          MSG_NOSIGNAL) == static_cast<ssize_t>(request.size())
                                   : SSL_write(tls, request.data(), size) == size;
  std::string answer;
  std::array<char, 65536> part{};
  const auto deadline = std::chrono::steady_clock::now() + kSocketTimeout;
  while (sent && answer.size() < kResponseBytesMax && std::chrono::steady_clock::now() < deadline) {
    const ssize_t got = tls == nullptr ? recv(socket.fd(), part.data(), part.size(), 0)
                                       : SSL_read(tls, part.data(), static_cast<int>(part.size()));
    if (got <= 0) return answer;
    answer.append(part.data(), static_cast<std::size_t>(got));
  }
  return "";
}

std::string FetchPage(const std::string& endpoint, const TlsOptions& tls, const char* path) {
  const std::optional<SocketAddress> address = ParseSocketAddress(endpoint);
  if (!address) return "";
  const DirectSocket socket(*address);
  if (socket.fd() < 0) return "";
  BlockSigpipe();
  TlsSession secure(nullptr, SSL_free);
  if (address->tls) {
    secure = Shake(socket, *address, tls);
    if (!secure) return "";
  }
  return HttpGet(socket, secure.get(), *address, path);
}

}  // namespace conclave::ctl
