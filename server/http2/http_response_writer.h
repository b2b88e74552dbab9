// The answer to a plain HTTP request that is not made at once: a stream of parts, as long as its
// handler has something to say. Http1Response implements it. On the lane of the client's
// connection.
#pragma once

#include <memory>
#include <string_view>

#include "server/http2/held_input.h"
#include "server/http2/http_route.h"

namespace conclave::server {

// Who is told of what happens to a response. Never called from within the writer's functions.
class HttpResponseListener {
 public:
  virtual ~HttpResponseListener() = default;
  // There is room again after Writable() was false.
  virtual void OnWritable() {}
  // What the client sends after Upgrade, or to a response whose HasMoreInput() is true.
  virtual void OnInput(std::string_view /*bytes*/) {}
  // The response is over: ended by us, or the client has left. The last call.
  virtual void OnClosed() = 0;
};

// All functions do nothing once the response is over.
class HttpResponseWriter {
 public:
  virtual ~HttpResponseWriter() = default;

  // At most once, before anything is sent.
  virtual void SetListener(std::shared_ptr<HttpResponseListener> listener) = 0;

  // The whole response.
  virtual void Respond(const HttpResponse& response) = 0;
  // Or its beginning, then further parts of its body, then its end.
  virtual void Start(const HttpResponse& beginning) = 0;
  virtual void Write(std::string_view bytes) = 0;
  virtual void End() = 0;
  // Ends it so that the client sees that something is missing.
  virtual void CutOff() = 0;

  // Instead of all that: the connection speaks another protocol after this (status 101), until End.
  // Write sends its bytes as they are.
  virtual void Upgrade(const HttpResponse& agreement) = 0;
  // Whether the request is not over: the listener may get more of it.
  virtual bool HasMoreInput() const { return false; }
  // Reports how much of the client's input the handler holds. A handler that keeps the request's
  // body must call it before it returns. The response may be cut off if memory has run out.
  virtual void SetHeldInput(const HeldInput& /*held*/) {}

  // False while the client does not take what was sent: wait for OnWritable.
  virtual bool Writable() const = 0;
};

}  // namespace conclave::server
