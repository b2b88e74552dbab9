// The response to one request of an HTTP/1.x connection: whole, or in chunks (RFC 9112 section
// 7.1). Made by an Http1Session; a handler may hold it for longer than that lives. On the
// connection's lane.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/executor.h"
#include "base/net/connection.h"
#include "server/http2/http_response_writer.h"

namespace conclave::server {

class Http1Response final : public HttpResponseWriter,
                            public std::enable_shared_from_this<Http1Response> {
 public:
  // What it depends on of its request.
  struct Asked {
    bool head = false;       // HEAD: answer without the body
    bool is_http10 = false;  // knows no chunks: the end of the connection is that of the response
    bool keep_alive = true;
    std::vector<std::pair<std::string, std::string>> common_headers = {};
  };
  using Done = std::function<void(bool keep_alive)>;
  // `done` is called when the response is over, unless it is detached. Until then, `held_changed`
  // is called after each SetHeldInput.
  Http1Response(Connection* connection, Asked asked, Done done, std::function<void()> held_changed)
      : connection_(connection),
        asked_(std::move(asked)),
        done_(std::move(done)),
        held_changed_(std::move(held_changed)) {}

  // HttpResponseWriter.
  void SetListener(std::shared_ptr<HttpResponseListener> listener) override;
  void Respond(const HttpResponse& response) override;
  void Start(const HttpResponse& beginning) override;
  void Write(std::string_view bytes) override;
  void End() override;
  void CutOff() override;
  void Upgrade(const HttpResponse& agreement) override;
  bool Writable() const override;
  void SetHeldInput(const HeldInput& held) override;

  // What follows is the session's.
  // Whether somebody wants to know that the client leaves.
  bool has_listener() const { return listener_ != nullptr; }
  const HeldInput& held_input() const { return held_; }
  // The connection is to close after this response.
  void CloseAfter() { asked_.keep_alive = false; }
  void OnWritable();
  // What the client sends is the listener's: it is no HTTP any more.
  bool is_upgraded() const { return state_ == State::kUpgraded; }
  void OnInput(std::string_view bytes);
  // The connection goes.
  void Detach();

 private:
  enum class State { kNew, kStarted, kUpgraded, kEnded };

  void WriteHead(const HttpResponse& response);
  void Finish();
  void FinishWhenDrained();
  void CancelDrainTimer();
  void TellClosed();

  Connection* connection_;  // nullptr: it is over, or the connection has gone
  Asked asked_;
  Done done_;
  const std::function<void()> held_changed_;
  HeldInput held_;
  std::shared_ptr<HttpResponseListener> listener_;
  State state_ = State::kNew;
  bool owes_writable_ = false;
  TimerId drain_timer_ = 0;  // runs while an ended response waits for its client
};

}  // namespace conclave::server
