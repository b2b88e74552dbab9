// Tracks the open connections of clients or peers with certificates, so that a revocation closes
// them. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "base/net/descriptors.h"
#include "server/tls/context.h"
#include "server/tls/stream.h"

namespace conclave::server {

class RevocableConnections : public std::enable_shared_from_this<RevocableConnections> {
 public:
  // Tracks `stream` until it is destroyed.
  void Add(TlsStream& stream) {
    const std::lock_guard<std::mutex> lock(mutex_);
    open_[stream.fd()] = {stream.PeerChain(), nullptr};
    stream.KeepInUse({nullptr, [self = shared_from_this(), fd = stream.fd()](const void*) {
                        const std::lock_guard<std::mutex> closing(self->mutex_);
                        self->open_.erase(fd);
                      }});
  }

  // Shuts down the sockets whose certificates `context` revokes, and returns their number.
  size_t CloseRevoked(const std::shared_ptr<const TlsContext>& context) {
    const std::lock_guard<std::mutex> lock(mutex_);
    size_t closed = 0;
    for (auto& [fd, peer] : open_) {
      if (std::exchange(peer.checked_with, context) == context) continue;
      if (context->Revokes(peer.chain) && ShutDownSocket(fd)) ++closed;
    }
    return closed;
  }

 private:
  struct Peer {
    const STACK_OF(X509) * chain = nullptr;
    std::shared_ptr<const TlsContext> checked_with;
  };

  std::mutex mutex_;          // guards open_
  std::map<int, Peer> open_;  // by socket
};

}  // namespace conclave::server
