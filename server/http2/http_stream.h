// A request for an HTTP route (health, metrics, the gateway) on an HTTP/2 stream. A TLS client that
// offers both h2 and http/1.1 gets h2, so HTTP/2 must serve these routes as well as gRPC. It is the
// handler of its StreamCall, and runs on the connection's thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "server/http2/held_input.h"
#include "server/http2/server_context.h"
#include "server/rpc/call.h"

namespace conclave::server {

class StreamCall;

class HttpStream final : public StreamHandler {
 public:
  // Both must be valid until OnClosed. `peer` is the client.
  HttpStream(const ServerContext* context, StreamCall* call, std::shared_ptr<const CallPeer> peer);

  // Appends bytes to the request's body.
  void OnMessage(std::string_view bytes) override;
  // Serves the request, which is complete now.
  void OnHalfClose() override;
  void OnWritable() override;
  void OnClosed() override;

  // Returns the memory held for the request's body.
  HeldInput held_input() const;
  // Returns the size of a reply that a client can get without authentication: a page, such as the
  // metrics, or an error. Returns 0 for the results of gateway calls.
  size_t reply_bytes() const;
  // Returns how much the body lacks, or 0 if its length is not known.
  size_t missing_bytes() const;

 private:
  class Response;

  const ServerContext* const context_;
  StreamCall* const call_;
  const std::shared_ptr<const CallPeer> peer_;
  const size_t announced_bytes_;  // the Content-Length, or 0
  bool too_large_;                // the rest of the body is discarded
  std::string body_;
  std::shared_ptr<Response> response_;  // nullptr until the request is complete
};

}  // namespace conclave::server
