#include "server/http2/connection_peer.h"

#include <optional>

namespace conclave::server {

std::shared_ptr<const CallPeer> PeerOf(const Connection& connection) {
  auto peer = std::make_shared<CallPeer>();
  if (const std::optional<SocketAddress> address = connection.remote_address()) {
    peer->address = address->ip();
  }
  if (const PeerCertificate* certificate = connection.peer_certificate()) {
    peer->has_certificate = true;
    peer->certificate_name = certificate->common_name;
    peer->certificate_subject = certificate->subject;
    peer->certificate_java_subject = certificate->java_subject;
  }
  return peer;
}

}  // namespace conclave::server
