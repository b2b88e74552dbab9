// What a Connection reads from and writes to: a socket, or TLS on top of one (server/tls). Never
// blocks. Used by one lane at a time, which may change between two calls.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {

// Whom a verified certificate names. IP addresses are written as the kernel writes them.
struct PeerCertificate {
  std::string common_name;
  std::vector<std::string> dns_names;
  std::vector<std::string> ip_addresses;
  // Two spellings of the subject in the form of RFC 2253: by OpenSSL and by Java.
  std::string subject = {};
  std::string java_subject = {};
};

class ByteStream {
 public:
  struct Input {
    size_t bytes = 0;      // in the buffer; valid also if more is said below
    bool ended = false;    // the peer has sent its last byte
    absl::Status failure;  // Unavailable in the system's words; the stream is of no more use
  };
  struct Output {
    size_t taken = 0;      // need not be offered again
    bool blocked = false;  // write again once the socket is writable, even if all was taken
    absl::Status failure;
  };

  virtual ~ByteStream() = default;

  // What to watch: readable means that Read has something, for a stream never keeps input back.
  virtual int fd() const = 0;
  // Takes about `portion` bytes from the socket into a buffer of `size`, which is at least twice
  // kRecordBytesMax.
  virtual Input Read(char* buffer, size_t size, size_t portion) = 0;
  virtual Output Write(std::string_view bytes) = 0;
  // Ends a TLS record after the next `bytes` that Write takes. These ends must be in order.
  virtual void EndRecordAfter(size_t /*bytes*/) {}
  // Tells the peer that nothing more comes. Only while nothing is blocked.
  virtual void EndOutput() = 0;
  // nullptr if the peer has not shown a certificate that was verified.
  virtual const PeerCertificate* peer_certificate() const { return nullptr; }
  // Returns true if the client offered HTTP/1.1 in the TLS handshake. gRPC libraries do not.
  virtual bool offered_http1() const { return false; }

  static constexpr size_t kRecordBytesMax = 18 << 10;  // of TLS, with all that is around it
};

// The plain one.
class SocketStream final : public ByteStream {
 public:
  explicit SocketStream(ScopedFd fd) : fd_(std::move(fd)) {}

  int fd() const override { return fd_.get(); }
  Input Read(char* buffer, size_t size, size_t portion) override;
  Output Write(std::string_view bytes) override;
  void EndOutput() override;

 private:
  const ScopedFd fd_;
};

}  // namespace conclave::server
