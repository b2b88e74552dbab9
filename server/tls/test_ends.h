// Two ends of a connection with TLS in one thread, over a pair of sockets: the handshake is done,
// or says at which end it failed. Test code only.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/net/test_loop.h"
#include "server/tls/context.h"
#include "server/tls/stream.h"
#include "server/tls/test_authority.h"

namespace conclave::server {

inline TlsFiles FilesOf(const PemPair& own, const std::string& authorities,
                        const std::string& revoked = "") {
  TlsFiles files;
  if (!own.certificate.empty()) {
    files.certificate = {"cert-file", "own.crt", own.certificate};
    files.key = {"key-file", "own.key", own.key};
  }
  files.authorities = {"trusted-ca-file", "ca.crt", authorities};
  if (!revoked.empty()) files.revoked = {"client-crl-file", "revoked.crl", revoked};
  return files;
}

struct TestEnds {
  std::unique_ptr<TlsStream> acceptor;
  std::unique_ptr<TlsStream> dialer;
  absl::Status acceptor_failure;
  absl::Status dialer_failure;

  TestEnds(std::shared_ptr<const TlsContext> accepting, std::shared_ptr<const TlsContext> dialling,
           const std::string& host = "localhost") {
    auto [a, b] = MakeSocketPair();
    acceptor = std::make_unique<TlsStream>(std::move(accepting), TlsEnd::kAcceptor, "",
                                           std::make_unique<SocketStream>(std::move(a)));
    dialer = std::make_unique<TlsStream>(std::move(dialling), TlsEnd::kDialer, host,
                                         std::make_unique<SocketStream>(std::move(b)));
    bool accepted = false;
    bool dialled = false;
    for (int turn = 0; turn < 20; ++turn) {
      if (!dialled && dialer_failure.ok()) Step(*dialer, dialled, dialer_failure);
      if (!accepted && acceptor_failure.ok()) Step(*acceptor, accepted, acceptor_failure);
    }
    ready = accepted && dialled;
  }

  bool ready = false;

 private:
  static void Step(TlsStream& stream, bool& done, absl::Status& failure) {
    const TlsStream::Progress progress = stream.Handshake();
    done = progress.done;
    failure = progress.failure;
  }
};

}  // namespace conclave::server
