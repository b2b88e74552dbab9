// Blocking connections to a member that bypass gRPC, for its metrics page and for the diagnosis of
// TLS errors. Each call on a socket times out after a second. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/posix_scoped_fd.h"
#include "conclave/client.h"

struct ssl_st;

namespace conclave::ctl {

struct SocketAddress {
  std::string host, port;
  bool tls = false;
};

// Returns the parts of "[http[s]://]host:port", or nothing for any other endpoint.
std::optional<SocketAddress> ParseSocketAddress(std::string_view endpoint);

class DirectSocket {
 public:
  // Blocks until one of the host's addresses has accepted the connection, or all have failed.
  explicit DirectSocket(const SocketAddress& address);

  // Returns -1 if there is no connection.
  int fd() const { return fd_.get(); }

 private:
  ScopedFd fd_;
};

// Blocks SIGPIPE for the rest of this thread's life, because OpenSSL writes without MSG_NOSIGNAL.
void BlockSigpipe();

// Returns the HTTP response with its headers, or an empty string on failure. `tls` may be null.
std::string HttpGet(const DirectSocket& socket, ssl_st* tls, const SocketAddress& address,
                    std::string_view path);

// Connects to `endpoint` and returns the result of HttpGet. It verifies a TLS server, and blocks
// SIGPIPE on this thread.
std::string FetchPage(const std::string& endpoint, const TlsOptions& tls, const char* path);

}  // namespace conclave::ctl
