// The bytes of a load generator's socket, in plain text or by TLS. The server's certificate must be
// of the given authority and have the endpoint's name.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct ssl_ctx_st;
struct ssl_st;

namespace conclave::client {

// PEM files. Without any, connections are plain unless `required` is set.
struct LoadTls {
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  bool required = false;
};

// Of all connections of a process. Ends the process if a file cannot be used.
std::shared_ptr<ssl_ctx_st> MakeLoadTls(const LoadTls& files, bool offers_http2);

class TlsSocket {
 public:
  // `context` may be nullptr: plain. `host` is whom the certificate must name.
  TlsSocket(int socket, const std::shared_ptr<ssl_ctx_st>& context, const std::string& host);

  // As recv and send, with errno: EAGAIN if it cannot go on now.
  std::ptrdiff_t Receive(char* buffer, std::size_t size);
  std::ptrdiff_t Send(std::string_view bytes);
  // A short read has not shown that there is no more.
  bool secure() const { return ssl_ != nullptr; }
  // Returns the message for a lost connection, with the TLS cause if there is one.
  std::string DescribeLoss() const;

 private:
  std::ptrdiff_t Outcome(int result, std::size_t bytes);

  int socket_ = -1;
  std::shared_ptr<ssl_st> ssl_;
  std::string tls_failure_;
};

}  // namespace conclave::client
