// HTTP/2 connections of a load generator (gRPC over HTTP2): as many calls as the caller likes,
// unary or streaming, on one thread. A call costs about a microsecond, where grpc++ costs ten to
// twenty, so that on a small machine it is the server that is measured.
//
// A connection that is lost fails its calls and is made again; nothing is tried again by itself.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "jepsen-style-tests/tools/bench/load/connection_loop.h"
#include "jepsen-style-tests/tools/bench/load/http2_session.h"
#include "jepsen-style-tests/tools/bench/load/tls_socket.h"

namespace conclave::client {

class Http2Connection;

// One call at a time; may be started again when it has ended. Must stay where it is, and alive,
// until then or until its connection is gone.
class Http2Call {
 public:
  virtual ~Http2Call() = default;

  // Valid during the call only.
  virtual void OnMessage(std::string_view message) = 0;
  // With the status of its trailers; Unavailable if the connection was lost or refused, Internal if
  // the server broke gRPC's rules.
  virtual void OnEnd(const absl::Status& status) = 0;

  bool open() const { return stream_ != 0; }
  // Drops the server's messages as they arrive, without assembling them or calling OnMessage.
  void set_discards_messages(bool discards) { discards_messages_ = discards; }

 private:
  friend class Http2Connection;
  friend class Http2Session;

  // Takes framed bytes; hands on each message that is whole.
  void OnData(std::string_view bytes);

  int32_t stream_ = 0;     // 0: not open
  std::size_t place_ = 0;  // among the connection's open calls
  const std::string* method_ = nullptr;
  std::string_view request_id_;
  std::string output_;  // framed messages, sent up to output_sent_
  std::size_t output_sent_ = 0;
  std::string_view output_tail_;  // the unsent bytes that follow output_
  bool discards_messages_ = false;
  bool output_ends_ = false;      // after output_, the client says no more
  bool ready_ = false;            // in the session's list of those with output
  std::int64_t send_window_ = 0;  // bytes that the server takes
  std::uint32_t received_ = 0;    // bytes since the server was granted more
  std::string input_;             // the beginning of a message
  int grpc_status_ = -1;          // -1: not seen
  std::string grpc_message_;
};

class Http2Connection final : public LoadConnection {
 public:
  // `endpoint` is host:port, resolved at each connect. The loop connects it; `tls` may be nullptr,
  // and `token` empty.
  Http2Connection(std::string endpoint, std::shared_ptr<ssl_ctx_st> tls, std::string token);

  // Starts a call with its first message. `method` is "/package.Service/Method"; it and the
  // metadata "conclave-request-id" (empty: none, at most 126 bytes) must outlive the call. With
  // `last` there is no message after it. Never calls back before it returns: without a connection
  // the call ends at the loop's next turn. `tail` continues a `last` message. It is not copied, so
  // it must outlive the call.
  void Start(Http2Call* call, const std::string& method, std::string_view message, bool last,
             std::string_view request_id = {}, std::string_view tail = {});
  // A further message of an open call.
  void Send(Http2Call* call, std::string_view message);
  // RST_STREAM; the call ends at once, with `status`.
  void Cancel(Http2Call* call, const absl::Status& status);

 private:
  void OnConnecting() override;
  bool Receive(std::string_view bytes) override { return session_->Receive(bytes); }
  void Fill(std::string* out, std::size_t limit) override { session_->Fill(out, limit); }
  void OnLost(const absl::Status& why) override;
  Instant AfterWrites() override;

  // Open for nothing, and no call can be started any more.
  bool IsUsedUp() const;
  void End(Http2Call* call, const absl::Status& status);
  void EndRefused();

  const std::string token_;
  std::unique_ptr<Http2Session> session_;  // unless down
  std::vector<Http2Call*> calls_;          // open ones
  std::vector<Http2Call*> refused_;        // started without a connection
};

// The connections of one thread and the waiting for them.
class Http2Loop : public ConnectionLoop {
 public:
  using Call = Http2Call;

  // `connections` spread evenly over the endpoints (host:port), at least one. Begins to connect.
  // Calls carry the token of a user who has signed in, if there is one.
  Http2Loop(const std::vector<std::string>& endpoints, std::size_t connections,
            const LoadTls& tls = {}, const std::string& token = "");

  Http2Connection& connection(std::size_t number) {
    return static_cast<Http2Connection&>(at(number));
  }
};

}  // namespace conclave::client
