// A Call (server/rpc/call.h) over one HTTP/2 stream: request bytes become messages for the handler,
// responses wait here for the client's window, and the session moves both. A service may hold it
// longer than the stream lives; it is then closed and ignores what is sent. On the session's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/executor.h"
#include "server/http2/held_input.h"
#include "server/http2/http_stream.h"
#include "server/http2/message_decoder.h"
#include "server/http2/output_queue.h"
#include "server/http2/request_headers.h"
#include "server/rpc/call.h"
#include "server/rpc/dispatch.h"

namespace conclave::server {

class Session;

class StreamCall final : public Call, public std::enable_shared_from_this<StreamCall> {
 public:
  // `output_buffer` is only there for its capacity.
  StreamCall(Session* session, int32_t stream_id, std::string output_buffer);
  ~StreamCall() override;

  // Call.
  const CallPeer& peer() const override { return *peer_; }
  std::optional<std::string_view> Metadata(std::string_view name) const override;
  Instant deadline() const override { return deadline_; }
  bool open() const override { return !finished_ && !closed_; }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view message) override;
  void SendJoined(std::string_view head, std::string_view tail) override;
  void BeginMessage(size_t bytes) override;
  void SendPart(std::string part) override;
  void Finish(const absl::Status& status) override;
  void Abandon() override;
  size_t queued_bytes() const override { return output_.size(); }
  bool Writable() const override;
  void PauseReading() override;
  void ResumeReading() override;
  void SetHandler(std::unique_ptr<StreamHandler> handler) override;

  // What follows is the session's.
  int32_t stream_id() const { return stream_id_; }
  RequestHeaders& headers() { return headers_; }
  // Returns true for a watch or keepalive stream. Clients open it again after Unavailable, but not
  // after ResourceExhausted.
  bool IsBidirectional() const;

  // The headers are complete: refuses the call or starts its method.
  void Start();
  // Ends the call before its method has started. `http_status` is for clients that do not speak
  // gRPC.
  void Refuse(int http_status, const absl::Status& status);
  // False if the request's DATA cannot add up to its Content-Length any more, with so many further
  // bytes, and perhaps no more after them.
  [[nodiscard]] bool TakesBody(size_t bytes, bool ends);
  // Bytes of DATA, in order.
  void Receive(std::string_view chunk);
  // The client has sent everything (END_STREAM).
  void EndInput();
  bool input_ended() const { return input_ended_; }
  bool paused() const { return paused_; }
  // Returns how much the incomplete request message lacks, or 0 if its length is not known.
  size_t missing_bytes() const {
    return http_ != nullptr ? http_->missing_bytes() : decoder_.missing_bytes();
  }
  // The stream is over, or its connection is: nothing may reach the session any more.
  void Close();

  // The response: messages, then, once finished, the status.
  OutputQueue& output() { return output_; }
  // Drops bytes that have left from the output. True if the handler is to be told that there is
  // room.
  [[nodiscard]] bool TakeOutput(size_t size);
  // Tells the handler that there is room, if it is still owed.
  void TellWritable();
  bool finished() const { return finished_; }
  const absl::Status& status() const { return status_; }
  int http_status() const { return http_status_; }
  // Who does not speak gRPC may not expect an answer to half a request.
  // An HTTP route's response also waits for its head.
  bool AwaitsRequest() const {
    if (headers_.is_plain_http()) return http_head_ == nullptr;
    return http_status_ == kHttpStatusUnsupported && !input_ended_;
  }
  // Returns the head of an HTTP route's response, or nullptr if there is none.
  const HttpResponse* http_head() const { return http_head_.get(); }

  // For HttpStream. The response is a head, then parts of the body, then Finish.
  void SendHttpHead(HttpResponse head);
  void SendHttpBody(std::string_view bytes);
  // Reports the changed HttpStream::held_input and reply_bytes to the session.
  void OnHttpInputChanged();

  // Where the stream stands; the session's own notes. Windows are in bytes.
  struct StreamState {
    bool ready = false;       // in one of the session's lists of calls that have something to send
    bool started = false;     // the response's headers have left
    int64_t send_window = 0;  // that the client takes
    int64_t received = 0;     // of the client's, less what it was granted since
    // While the client is throttled (session_memory.cc).
    bool awaits_refill = false;
    bool awaits_batch = false;
    size_t batch_bytes = 0;  // still to come of its message in the current batch
  };
  StreamState stream;

 private:
  void Deliver();
  void DeliverMessage(std::string_view message);
  void DeliverEnd();
  void AfterDelivery();
  void ReportHeld();
  void AfterSend(size_t message_bytes);
  void AfterOutput(size_t bytes);
  size_t HighMark() const;
  bool WritableIsDue() const;
  void OnDeadline();
  void CancelTimer();
  void CloseHandler();
  void ReportHandled(absl::StatusCode code);

  Session* session_;  // nullptr once closed
  const std::shared_ptr<const CallPeer> peer_;
  const int32_t stream_id_;
  RequestHeaders headers_;
  const Method* method_ = nullptr;  // set when started
  std::unique_ptr<StreamHandler> handler_;
  HttpStream* http_ = nullptr;  // handler_, if the request is for an HTTP route
  std::unique_ptr<HttpResponse> http_head_;
  Instant started_at_{};
  Instant deadline_ = kNever;
  TimerId deadline_timer_ = 0;

  MessageDecoder decoder_;
  uint64_t body_bytes_ = 0;   // seen by TakesBody
  size_t kept_reported_ = 0;  // of decoder_.kept_bytes(), as the session counts them
  HeldInput held_reported_;
  size_t reply_reported_ = 0;   // of HttpStream::reply_bytes
  bool request_given_ = false;  // a message was delivered
  bool input_ended_ = false;
  bool end_told_ = false;
  bool paused_ = false;

  OutputQueue output_;
  size_t part_bytes_left_ = 0;  // of a message that is sent in parts
  bool owes_writable_ = false;  // the handler has filled the queue and was not told of room since

  bool finished_ = false;
  bool closed_ = false;
  int http_status_ = kHttpStatusOk;
  absl::Status status_;
};

}  // namespace conclave::server
