// TLS on top of another stream, of either end. What one call writes leaves in one write of the
// socket, whole records at a time; what one call reads is all that the socket's bytes hold, so that
// a readable socket is the only sign of input there is. One lane at a time.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <queue>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/net/byte_stream.h"
#include "server/tls/context.h"
#include "server/tls/openssl.h"

namespace conclave::server {

class TlsStream final : public ByteStream {
 public:
  // `host`, of the dialling end only: whom the certificate must name. Empty: any name.
  // "NAME,ADDRESS" accepts either.
  TlsStream(std::shared_ptr<const TlsContext> context, TlsEnd end, const std::string& host,
            std::unique_ptr<ByteStream> socket);

  struct Progress {
    bool done = false;
    bool wants_writable = false;  // else it waits for input
    absl::Status failure;         // why, for people
  };
  // Goes on with the handshake as far as it can without waiting. Nothing else before it is done.
  Progress Handshake();
  // After a failure: says no more, and takes what still comes until the other end has closed.
  // Closing before that would reset the connection, and the other end would not read why it is
  // refused. True once it is over.
  bool HangUp();
  // Seals with another key from now on, if the version can. Done by itself after so many bytes that
  // one should not see more of them (RFC 8446 section 5.5).
  void RenewKey();
  // Returns true for the end that has dialled.
  bool dials() const { return SSL_is_server(ssl_.get()) == 0; }
  // Whether the other end has sent anything.
  bool heard() const { return heard_; }
  // Returns the expiry of the other end's certificate. Requires a peer_certificate().
  Expiry PeerExpiry() const { return ExpiryOf(SSL_get0_peer_certificate(ssl_.get())); }
  // Returns the other end's verified chain, which never changes after the handshake.
  const STACK_OF(X509) * PeerChain() const { return SSL_get0_verified_chain(ssl_.get()); }
  // Keeps `use` until the stream is destroyed, and releases it before the chain and the socket.
  void KeepInUse(std::shared_ptr<const void> use) { uses_.push_back(std::move(use)); }

  int fd() const override { return socket_->fd(); }
  Input Read(char* buffer, size_t size, size_t portion) override;
  Output Write(std::string_view bytes) override;
  void EndRecordAfter(size_t bytes) override { record_ends_.push(taken_ + bytes); }
  void EndOutput() override;
  const PeerCertificate* peer_certificate() const override {
    return peer_certificate_.has_value() ? &*peer_certificate_ : nullptr;
  }
  bool offered_http1() const override { return notes_.offered_http1; }

 private:
  static const BIO_METHOD* SocketMethod();
  static int BioRead(BIO* bio, char* to, size_t size, size_t* got);
  static int BioWrite(BIO* bio, const char* from, size_t size, size_t* took);
  static long BioControl(BIO* bio, int command, long number, void* pointer);

  // Seals one batch from the front of `bytes`, and adds its size to `output`.
  void Seal(std::string_view bytes, Output& output);
  // Sends what is sealed. `blocked` if the socket did not take all.
  Output Flush();
  void SendAnswers(Input& input);
  absl::Status FailureOf(int error);

  const std::shared_ptr<const TlsContext> context_;
  HandshakeNotes notes_;
  const std::unique_ptr<ByteStream> socket_;
  SslPtr ssl_;
  std::optional<PeerCertificate> peer_certificate_;
  std::vector<std::shared_ptr<const void>> uses_;  // must follow socket_ and ssl_
  std::string sealed_;                             // records to be sent
  size_t sealed_sent_ = 0;
  uint64_t taken_ = 0;  // by all calls of Write
  // Values of `taken_` at which a record must end. Unlike a deque, an empty list needs no memory.
  std::queue<uint64_t, std::list<uint64_t>> record_ends_;
  uint64_t sealed_by_key_ = 0;  // bytes
  size_t may_read_ = 0;         // from the socket, in the call under way
  bool heard_ = false;
  bool hung_up_ = false;
  bool socket_ended_ = false;
  absl::Status socket_failure_;
};

}  // namespace conclave::server
