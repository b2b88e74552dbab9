// Plain HTTP/1.1 and 1.0 on a connection of the client port: metrics, health, version, the JSON
// gateway. Requests are served one after the other, so pipelined ones are answered in order; their
// handlers may answer later. Owned by a ServerConnection, on its lane.
#pragma once

#include <memory>
#include <string_view>

#include "base/net/connection.h"
#include "server/http2/http1_parser.h"
#include "server/http2/http1_response.h"
#include "server/http2/http_router.h"
#include "server/http2/protocol_handler.h"
#include "server/http2/request_account.h"
#include "server/http2/server_context.h"

namespace conclave::server {

class Http1Session : public ProtocolHandler {
 public:
  // Both must outlive the session.
  Http1Session(const ServerContext* context, Connection* connection);
  ~Http1Session() override;

  void OnBytes(std::string_view bytes) override;
  void OnDrained() override;
  bool OnInputEnd() override;
  void Drain() override;
  void AskToReconnect() override { draining_ = true; }
  // It may, and `Connection: close` disturbs no HTTP client.
  bool RenewsLeases() const override { return true; }

 private:
  // Serves what has come completely, until a handler keeps us waiting.
  void ServeRequests();
  void Serve(HttpRequest request);
  std::shared_ptr<Http1Response> NewResponse(Http1Response::Asked asked);
  void OnAnswered(bool keep_alive);
  void Refuse(int code, std::string_view text);
  void Close();

  // Reports the memory held for requests, and pauses reading while too many are pipelined.
  void UpdateAccount();
  void Evict();

  // Each stage of a request has its own patience.
  void UpdateTimer(bool progress);
  // The client has ended its output, and may have left.
  void CloseSoon();
  Duration Patience() const;

  const ServerContext* const context_;
  Connection* const connection_;
  const HttpRouter router_;
  Http1Parser parser_;
  const std::shared_ptr<const CallPeer> peer_;
  std::shared_ptr<Http1Response> response_;  // to the request being served
  RequestAccount account_;
  size_t served_head_bytes_ = 0;  // of the request being served, if they are unusually many
  size_t request_bytes_ = 0;      // partial and decoding, as last reported
  size_t received_bytes_ = 0;     // since a request was last finished
  bool serving_ = false;          // in ServeRequests: an answer need not call it
  bool draining_ = false;
  bool input_ended_ = false;  // whole requests before that are answered all the same
  bool closed_ = false;
  TimerId timer_ = 0;
  Http1Parser::Stage timed_stage_ = Http1Parser::Stage::kIdle;
};

}  // namespace conclave::server
