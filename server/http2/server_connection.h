// One client's connection from accept to close: waits for its first bytes, then lets the protocol
// they show take over. Owned by the Http2Server, on its lane.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/net/connection.h"
#include "base/net/connection_limit.h"
#include "server/http2/protocol_handler.h"
#include "server/http2/server_context.h"

namespace conclave::server {

class Http2Server;

class ServerConnection : private ConnectionHandler {
 public:
  ServerConnection(Http2Server* server, const ServerContext* context, ClientSocket socket);
  ~ServerConnection() override;

  // The server stops.
  void Drain();
  void AskToReconnect();
  bool RenewsLeases() const;

 private:
  void OnBytes(std::string_view bytes) override;
  void OnDrained() override;
  bool OnInputEnd() override;
  void OnClosed(const absl::Status& why) override;

  void Start(std::unique_ptr<ProtocolHandler> protocol);
  void StartLater();
  void Close();

  Http2Server* const server_;
  const ServerContext* const context_;
  const ConnectionLimit::Slot slot_;
  const bool offered_http1_;
  Connection connection_;
  std::string first_bytes_;
  TimerId first_byte_timer_ = 0;               // or for the next look at whether it may be served
  std::unique_ptr<ProtocolHandler> protocol_;  // nullptr until the first bytes have decided
};

}  // namespace conclave::server
