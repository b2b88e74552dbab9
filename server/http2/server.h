// The client port: accepts connections, tells gRPC from plain HTTP by their first bytes, and serves
// both from the dispatch table and the HTTP routes. There is one per I/O lane; everything of it
// happens on that loop's lane. A slow, silent, flooding or vanished client costs bounded memory and
// delays nobody else (options.h).
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "base/net/address.h"
#include "base/net/connection_limit.h"
#include "base/net/listener.h"
#include "base/net/transport_security.h"
#include "server/http2/server_context.h"

namespace conclave::server {

class ServerConnection;

class Http2Server {
 public:
  // With kHttp1Only the server closes HTTP/2 connections. Its routes can still call the methods.
  enum class Protocols { kGrpcAndHttp, kHttp1Only };

  // What the context points to must outlive the server.
  explicit Http2Server(ServerContext context, Protocols protocols = Protocols::kGrpcAndHttp);
  // Closes everything at once; open calls see OnClosed.
  ~Http2Server();
  Http2Server(const Http2Server&) = delete;
  Http2Server& operator=(const Http2Server&) = delete;

  // Serves `address` as well, over TLS if there is a `security`, which must outlive the server.
  // Unavailable if it cannot be listened on.
  absl::Status Listen(const SocketAddress& address, TransportSecurity* security = nullptr);
  // What is listened on, with the ports the kernel chose, in the order of Listen.
  std::vector<SocketAddress> addresses() const;

  // Serves a connection that was accepted elsewhere: by the lane that listens, or by a test.
  void Serve(ClientSocket socket);
  // What is accepted from now on is served there instead: by other lanes.
  void ServeElsewhere(std::function<void(ClientSocket)> serve) { serve_ = std::move(serve); }

  // Stops listening, tells every client to go (GOAWAY; `Connection: close`), lets open calls end
  // until `deadline` and then closes the rest. `done` runs when no connection is left. At most
  // once.
  void Shutdown(Instant deadline, Task done);

  // Asks all clients to reconnect (GOAWAY; `Connection: close`). Open calls continue.
  void AskToReconnect();
  // Does the same for the connections that have renewed a lease.
  void AskLeaseHoldersToReconnect();
  // With true, closes all connections, and from then on those of new gRPC clients.
  void RejectGrpc(bool rejects);

  size_t connection_count() const { return connections_.size(); }

 private:
  friend class ServerConnection;

  bool ServesHttp2() const {
    return protocols_ == Protocols::kGrpcAndHttp && context_.methods != nullptr;
  }
  void Remove(ServerConnection* connection);  // it is over; destroyed here
  void CloseAll();
  void FinishShutdown();

  const ServerContext context_;
  const Protocols protocols_;
  std::function<void(ClientSocket)> serve_;
  std::vector<std::unique_ptr<SecureAccepts>> handshakes_;  // one for each listener with TLS
  std::vector<std::unique_ptr<Listener>> listeners_;
  absl::flat_hash_map<ServerConnection*, std::unique_ptr<ServerConnection>> connections_;
  bool rejects_grpc_ = false;
  bool shutting_down_ = false;
  TimerId shutdown_timer_ = 0;
  Task shutdown_done_;
};

}  // namespace conclave::server
