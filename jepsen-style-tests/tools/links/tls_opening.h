// Terminates a program's TLS connection at the relay, so that its requests can be decoded. The
// relay presents the member's certificate to the program and the program's certificate to the
// member. It checks neither, because both ends still do. On the relay's lane.
#pragma once

#include <openssl/ssl.h>  // tidy: allow(third-party) the relay terminates TLS

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/net/event_loop.h"
#include "jepsen-style-tests/tools/links/socket.h"

namespace conclave::links {

// The certificates and keys that the cluster has issued. All files are in PEM.
class TlsKeys {
 public:
  // Loads the member's certificate chain and key. Returns InvalidArgument if that fails.
  absl::Status AddMember(const std::string& member, const std::string& cert,
                         const std::string& key);
  // Does the same for a member with --certs-dir, whose key exists only in its memory. Issues a
  // certificate for loopback from the member CA, as the member does.
  absl::Status AddMemberOfCa(const std::string& member, const std::string& ca_cert,
                             const std::string& ca_key);
  // Loads a key that may belong to a client certificate. Ignores a file without a readable key.
  void AddClientKey(const std::string& path);
  // Returns true if the member's connections can be terminated.
  bool HasMember(const std::string& member) const { return members_.contains(member); }

 private:
  friend class TlsOpening;
  struct Deleter {
    void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
    void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  };

  void AddContext(const std::string& member, std::unique_ptr<SSL_CTX, Deleter> context);

  std::map<std::string, std::unique_ptr<SSL_CTX, Deleter>> members_;
  std::unique_ptr<SSL_CTX, Deleter> for_dialling_;
  std::vector<std::unique_ptr<EVP_PKEY, Deleter>> client_keys_;
};

// The two handshakes of one connection, which take turns. The program's ClientHello goes first, and
// supplies the ALPN offer. The member's reply supplies the choice, so a member that hangs also
// stalls the program's handshake. The program then finishes, and supplies the client certificate
// for the rest of the member's handshake.
class TlsOpening : private server::IoHandler {
 public:
  // `done` runs once, from a later turn, and may destroy the opening. It gets false if a handshake
  // has failed. The sockets stay without TLS if the program does not start a handshake. The keys
  // must have the member, and must outlive the opening like the sockets.
  TlsOpening(server::EventLoop* loop, const TlsKeys* keys, const std::string& member,
             Socket* program, Socket* wanted, absl::AnyInvocable<void(bool)> done);
  ~TlsOpening() override;

 private:
  enum class Step { kFirstByte, kProgramHello, kMemberHello, kProgramFinish, kMemberFinish };

  void OnReady(server::IoEvents events) override;
  void StartHandshakes();
  void WaitFor(int fd, bool writable);
  void Finish(bool ok);
  // OpenSSL's callbacks.
  static int OnClientHello(SSL* tls, int* alert, void* unused);
  static int ChooseProtocol(SSL* tls, const unsigned char** chosen, unsigned char* size,
                            const unsigned char* offered, unsigned offered_size, void* unused);
  static int OnCertificateRequest(SSL* tls, void* opening);

  friend class TlsKeys;

  server::EventLoop* const loop_;
  const TlsKeys* const keys_;
  SSL_CTX* const context_;
  Socket* const program_;
  Socket* const member_;
  absl::AnyInvocable<void(bool)> done_;
  Step step_ = Step::kFirstByte;
  int watched_ = -1;
};

}  // namespace conclave::links
