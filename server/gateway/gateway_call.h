// A Call (server/rpc/call.h) whose client speaks JSON over plain HTTP: the request's body holds its
// messages, and the response is one object, or a line for each message of a stream. Services see no
// difference. On the lane of the client's connection.
//
// A call is kDecoding until its request is converted from JSON, and then kRunning. A bidirectional
// call runs at once, because it converts each message separately. Finish, an invalid request or the
// deadline makes either state kFinished. OnClosed makes any state kClosed.
//
// The state only moves forward. The call is open() in the first two states, and accepts messages
// only then. The observer gets OnStarted when the call enters kRunning and OnHandled when it leaves
// it, so a request that cannot be decoded is not counted. A kFinished call may still be writing the
// messages that it has accepted. A kClosed call has no lane, handler or unwritten messages.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "server/gateway/gateway.h"
#include "server/gateway/json_pieces.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/server_context.h"
#include "server/rpc/call.h"

namespace conclave::server {

class GatewayCall final : public Call,
                          public HttpResponseListener,
                          public std::enable_shared_from_this<GatewayCall> {
 public:
  // `method` is the lane's, of `types`.
  GatewayCall(const ServerContext* lane, const GatewayMethod* types, const Method* method,
              HttpRequest request, std::shared_ptr<HttpResponseWriter> response);

  // Starts the method, unless the body is not what it takes. At the deadline the call ends.
  void Begin(Instant deadline);

  // Call.
  const CallPeer& peer() const override { return *request_.peer; }
  std::optional<std::string_view> Metadata(std::string_view name) const override;
  Instant deadline() const override { return deadline_; }
  bool open() const override { return state_ < State::kFinished; }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view message) override;
  void BeginMessage(size_t bytes) override;
  void SendPart(std::string part) override;
  void Finish(const absl::Status& status) override;
  void Abandon() override;
  size_t queued_bytes() const override { return untaken_bytes_; }
  bool Writable() const override;
  void PauseReading() override { paused_ = true; }
  void ResumeReading() override;
  void SetHandler(std::unique_ptr<StreamHandler> handler) override;

  // HttpResponseListener.
  void OnWritable() override;
  void OnInput(std::string_view text) override;
  void OnClosed() override;

 private:
  enum class State : uint8_t { kDecoding, kRunning, kFinished, kClosed };
  // What the handler of a bidirectional call has received. It gets the half-close at most once, and
  // only after a message.
  enum class Input : uint8_t { kNothing, kMessages, kHalfClose };

  bool is_stream() const { return method_->kind != MethodKind::kUnary; }

  // The request of a method that takes one message.
  absl::StatusOr<std::string> ReadRequest(std::string_view body) const;
  void OnRequest(const absl::StatusOr<std::string>& message);
  // Converts `json` on another thread, then calls `done` on this one.
  void ReadBeside(std::string json, void (GatewayCall::*done)(const absl::StatusOr<std::string>&));
  // Those of one that takes a stream of them, some in each turn.
  void Feed();
  void FeedLater();
  bool FeedOne();  // false if there is no further one
  bool FeedMessage(const absl::StatusOr<std::string>& message);
  void OnLongMessage(const absl::StatusOr<std::string>& message);
  void ReportUnread();
  absl::StatusOr<std::string> TakeMessage(std::string_view& text) const;
  void StartMethod();
  void CountReceived(size_t bytes);

  void CountSent(size_t bytes);
  void AfterOutput(size_t bytes);
  void TellTaken();
  void TellWritable();
  void Write(std::string_view text);
  void WriteLine(std::string_view message);
  // Of a long response: some in each turn, as far as the client takes it.
  void WriteSome();
  void WriteLater();
  absl::StatusOr<std::string> NextPiece();
  void DropUnwritten();
  void EndResponse(const absl::Status& status);
  // Enters kFinished or kClosed. Reports `code` to the observer if the method was running.
  void End(State next, absl::StatusCode code);

  std::atomic<State> state_ = State::kDecoding;  // the thread that decodes a long body reads it too
  const ServerContext* lane_;                    // nullptr in kClosed
  const GatewayMethod* const types_;
  const Method* const method_;
  HttpRequest request_;
  const bool certificate_names_user_;
  const std::shared_ptr<HttpResponseWriter> response_;
  std::unique_ptr<StreamHandler> handler_;
  Instant begun_{};
  Instant deadline_ = kNever;
  TimerId deadline_timer_ = 0;

  std::string_view unread_;    // of the request's body
  size_t decoding_bytes_ = 0;  // of a stream's message that another thread converts
  std::optional<absl::StatusOr<std::string>> decoded_;  // that message, until the handler gets it
  Input input_ = Input::kNothing;
  bool paused_ = false;
  bool feeding_ = false;  // Feed is under way or will be

  std::string message_;  // a response as far as it has come; that of a unary method
  // Long messages, and those of a stream that follow them, are converted in pieces.
  struct Part {
    std::string bytes;
    bool ends_message = false;
  };
  bool in_pieces_ = false;  // the message that is arriving
  std::list<Part> unwritten_;
  size_t unwritten_bytes_ = 0;
  size_t written_ = 0;                // of the first part
  std::optional<JsonPieces> pieces_;  // of the message that is being written
  absl::Status status_;               // follows the parts
  bool writes_later_ = false;
  size_t part_bytes_left_ = 0;
  bool started_ = false;      // some of the response has been written
  size_t untaken_bytes_ = 0;  // of response messages in their frames, as gRPC would have them
  bool owes_writable_ = false;
};

}  // namespace conclave::server
