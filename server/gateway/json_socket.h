// A gateway call as a dialogue, over a WebSocket: each text of the client is a JSON request, each
// of ours an answer (etcd-v3-wire.md section 7.2). Stands between the call and its connection, on
// the lane of both.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "server/gateway/web_socket_frames.h"
#include "server/http2/http_response_writer.h"

namespace conclave::server {

class JsonSocket final : public HttpResponseWriter,
                         public HttpResponseListener,
                         public std::enable_shared_from_this<JsonSocket> {
 public:
  // Starts the call once its first request is there, the body of what it gets.
  using Serve =
      std::function<void(HttpRequest request, const std::shared_ptr<HttpResponseWriter>& response)>;

  static bool IsWanted(const HttpRequest& request);
  // Answers a request that wants a socket.
  static void Open(HttpRequest request, const std::shared_ptr<HttpResponseWriter>& connection,
                   size_t message_bytes_max, Serve serve);

  JsonSocket(HttpRequest request, std::shared_ptr<HttpResponseWriter> connection,
             size_t message_bytes_max, Serve serve);

  // HttpResponseWriter, for the call.
  void SetListener(std::shared_ptr<HttpResponseListener> listener) override;
  void Respond(const HttpResponse& response) override;
  void Start(const HttpResponse& beginning) override { Write(beginning.body); }
  void Write(std::string_view text) override;
  void End() override;
  void CutOff() override { connection_->CutOff(); }
  void Upgrade(const HttpResponse&) override {}
  bool HasMoreInput() const override { return true; }
  bool Writable() const override { return connection_->Writable(); }
  void SetHeldInput(const HeldInput& held) override;

  // HttpResponseListener, of the connection.
  void OnWritable() override;
  void OnInput(std::string_view bytes) override;
  void OnClosed() override;

 private:
  void OnRequest(std::string text);
  void Close(WebSocketClose why);

  HttpRequest request_;  // that has opened the socket
  const std::shared_ptr<HttpResponseWriter> connection_;
  Serve serve_;  // nullptr once it was called
  WebSocketReader reader_;
  std::shared_ptr<HttpResponseListener> call_;
  HeldInput held_by_call_;
  bool in_message_ = false;  // an answer of which more is to come
  bool ended_ = false;
};

}  // namespace conclave::server
