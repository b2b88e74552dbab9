#include "server/http2/stream_call.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/http2/session.h"

namespace conclave::server {

namespace {

// After its first message, headers up to this size are part of the fixed cost of a call.
constexpr size_t kOrdinaryHeaderBytes = 4 << 10;

}  // namespace

StreamCall::StreamCall(Session* session, int32_t stream_id, std::string output_buffer)
    : session_(session),
      peer_(session->peer()),
      stream_id_(stream_id),
      headers_(session->context().methods),
      decoder_(session->context().http2.receive_message_bytes_max),
      output_(std::move(output_buffer)) {}

StreamCall::~StreamCall() { CHECK(session_ == nullptr); }

std::optional<std::string_view> StreamCall::Metadata(std::string_view name) const {
  return headers_.Metadata(name);
}

bool StreamCall::IsBidirectional() const {
  const Method* const method = headers_.method();
  return method != nullptr && method->kind == MethodKind::kBidirectional;
}

void StreamCall::SetHandler(std::unique_ptr<StreamHandler> handler) {
  CHECK(handler_ == nullptr);
  handler_ = std::move(handler);
}

// --- The request ---------------------------------------------------------------------------------

void StreamCall::Start() {
  ReportHeld();
  if (headers_.is_plain_http()) {
    auto http = std::make_unique<HttpStream>(&session_->context(), this, peer_);
    http_ = http.get();
    return SetHandler(std::move(http));
  }
  if (const auto refusal = headers_.Check()) {
    return Refuse(refusal->http_status, refusal->status);
  }
  if (const HttpOptions& http = session_->context().http; http.rejects_grpc_of_own_pages) {
    const std::optional<std::string_view> page = headers_.SameOriginPage();
    const auto names_page = [&page](const std::string& origin) {
      return origin == "*" || origin == *page;
    };
    if (page && std::none_of(http.cors_origins.begin(), http.cors_origins.end(), names_page)) {
      return Refuse(kHttpStatusOk,
                    absl::PermissionDeniedError(
                        "gRPC calls from a web page are rejected with --console=read-only; "
                        "to use a gRPC-Web proxy, add the page's origin to --cors"));
    }
  }
  if (const auto* may_serve = session_->context().may_serve; may_serve != nullptr && !*may_serve) {
    return Refuse(kHttpStatusOk, absl::UnavailableError("this member does not serve clients yet"));
  }
  method_ = headers_.method();
  EventLoop* const loop = session_->context().loop;
  started_at_ = loop->Now();
  if (RpcObserver* observer = session_->context().observer) observer->OnStarted(*method_);
  if (const std::optional<Duration> timeout = headers_.timeout()) {
    // What would overflow is as good as never.
    if (*timeout < kNever - started_at_) {
      deadline_ = started_at_ + *timeout;
      deadline_timer_ = loop->RunAt(deadline_, [this] { OnDeadline(); });
    }
  }
  if (method_->kind == MethodKind::kBidirectional) method_->on_start(shared_from_this());
}

void StreamCall::Refuse(int http_status, const absl::Status& status) {
  http_status_ = http_status;
  if (http_status == kHttpStatusUnsupported) {
    // In a body, where people look.
    output_.AppendPart(fmt::format(
        "{}\nThis path is a gRPC method; the JSON gateway is under /v3/.\n", MessageOf(status)));
    session_->CountOutput(static_cast<int64_t>(output_.size()));
  }
  Finish(status);
}

bool StreamCall::TakesBody(size_t bytes, bool ends) {
  body_bytes_ += bytes;
  const std::optional<uint64_t>& length = headers_.verdict().content_length;
  if (!length) return true;
  return ends ? body_bytes_ == *length : body_bytes_ <= *length;
}

void StreamCall::Receive(std::string_view chunk) {
  if (open() && http_ != nullptr) {
    http_->OnMessage(chunk);
  } else if (open()) {
    decoder_.SetSlowGrowth(session_->throttled() && stream.batch_bytes == 0);
    decoder_.Add(chunk);
    Deliver();
    if (open()) {
      decoder_.Keep();
    } else {
      decoder_.Drop();  // nobody wants the rest, but its window goes back
    }
  }
  AfterDelivery();
}

void StreamCall::Deliver() {
  while (open() && !paused_) {
    std::string_view message;
    switch (decoder_.Next(&message)) {
      case MessageDecoder::Result::kMessage:
        DeliverMessage(message);
        break;
      case MessageDecoder::Result::kNeedMore:
        return;
      case MessageDecoder::Result::kError:
        return Finish(decoder_.status());
    }
  }
}

void StreamCall::DeliverMessage(std::string_view message) {
  if (RpcObserver* observer = session_->context().observer) {
    observer->OnMessageReceived(*method_, message.size());
  }
  session_->OnMessageCompleted(kMessagePrefixBytes + message.size());
  const bool is_first = !std::exchange(request_given_, true);
  if (method_->kind == MethodKind::kBidirectional) {
    if (handler_ != nullptr) handler_->OnMessage(message);
  } else if (is_first) {
    // At once, without waiting for the client's END_STREAM: one request is all there can be.
    method_->on_request(shared_from_this(), message);
  }
}

void StreamCall::EndInput() {
  input_ended_ = true;
  if (http_status_ == kHttpStatusUnsupported) session_->Enqueue(this);
  DeliverEnd();
}

void StreamCall::DeliverEnd() {
  if (!input_ended_ || !open() || paused_ || std::exchange(end_told_, true)) return;
  if (http_ != nullptr) {
    request_given_ = true;
    session_->OnMessageCompleted(body_bytes_);
    http_->OnHalfClose();
    return ReportHeld();
  }
  if (decoder_.pending_bytes() > 0) return Finish(absl::InternalError("unexpected EOF"));
  if (method_->kind == MethodKind::kBidirectional) {
    if (handler_ != nullptr) handler_->OnHalfClose();
  } else if (!request_given_) {
    Finish(absl::InternalError("the client sent no request message"));
  }
}

void StreamCall::AfterDelivery() {
  if (closed_) return;
  if (!session_->CountInput(kept_reported_, decoder_.kept_bytes())) {
    Finish(absl::ResourceExhaustedError("too many unfinished request bytes on this connection"));
    decoder_.Drop();
    session_->CountInput(kept_reported_, 0);
  }
  kept_reported_ = decoder_.kept_bytes();
  ReportHeld();
}

[[gnu::flatten]] void StreamCall::ReportHeld() {
  HeldInput held = http_ != nullptr ? http_->held_input() : HeldInput();
  (paused_ ? held.other : held.partial) += decoder_.held_bytes();
  if (http_ != nullptr) {
    const size_t reply = http_->reply_bytes();
    session_->CountHttpReply(std::exchange(reply_reported_, reply), reply);
    // A route may keep the parsed head, which takes about twice the size of the header list.
    held.other += reply + (request_given_ ? 2 * headers_.list_bytes() : 0);
  }
  if (http_ != nullptr || !request_given_ || headers_.held_bytes() > kOrdinaryHeaderBytes) {
    held.other += sizeof(StreamCall) + headers_.held_bytes();
  }
  session_->CountHeld(std::exchange(held_reported_, held), held);
}

void StreamCall::PauseReading() { paused_ = true; }

void StreamCall::ResumeReading() {
  if (!std::exchange(paused_, false) || !open()) return;
  // Not from here: the handler that resumes does not expect messages before it returns.
  session_->context().loop->Post([call = shared_from_this()] {
    if (!call->open() || call->paused_) return;
    call->Deliver();
    call->DeliverEnd();
    if (call->open()) {
      call->decoder_.Keep();
    } else {
      call->decoder_.Drop();
    }
    call->AfterDelivery();
    if (!call->closed_) call->session_->OnReadingResumed(call.get());
  });
}

// --- The response --------------------------------------------------------------------------------

void StreamCall::Send(const google::protobuf::MessageLite& message) {
  if (open()) AfterSend(output_.Append(message));
}

void StreamCall::SendBytes(std::string_view message) {
  if (open()) AfterSend(output_.Append(message));
}

void StreamCall::SendJoined(std::string_view head, std::string_view tail) {
  if (open()) AfterSend(output_.Append(head, tail));
}

void StreamCall::AfterSend(size_t message_bytes) {
  if (RpcObserver* observer = session_->context().observer) {
    observer->OnMessageSent(*method_, message_bytes);
  }
  AfterOutput(message_bytes + kMessagePrefixBytes);
}

void StreamCall::AfterOutput(size_t bytes) {
  session_->CountOutput(static_cast<int64_t>(bytes));
  if (!Writable()) owes_writable_ = true;
  session_->Enqueue(this);
}

void StreamCall::BeginMessage(size_t bytes) {
  if (!open()) return;
  CHECK(part_bytes_left_ == 0);
  part_bytes_left_ = bytes;
  output_.AppendPrefix(bytes);
  AfterSend(bytes);
  session_->CountOutput(-static_cast<int64_t>(bytes));  // they come with the parts
}

void StreamCall::SendPart(std::string part) {
  if (!open()) return;
  const size_t size = part.size();
  CHECK(size > 0 && size <= part_bytes_left_);
  part_bytes_left_ -= size;
  output_.AppendPart(std::move(part));
  AfterOutput(size);
}

void StreamCall::SendHttpHead(HttpResponse head) {
  http_head_ = std::make_unique<HttpResponse>(std::move(head));
  session_->Enqueue(this);
}

void StreamCall::SendHttpBody(std::string_view bytes) {
  output_.AppendPart(std::string(bytes));
  AfterOutput(bytes.size());
}

void StreamCall::OnHttpInputChanged() {
  ReportHeld();
  session_->Enqueue(this);  // the session updates its account at the end of the turn
}

size_t StreamCall::HighMark() const {
  // A route counts its output as taken while the stream is writable, so that must be little.
  constexpr size_t kHttpHighMark = 64 << 10;
  const size_t mark = session_->context().http2.call_output_high_mark;
  return http_ != nullptr ? std::min(mark, kHttpHighMark) : mark;
}

bool StreamCall::Writable() const { return open() && output_.size() < HighMark(); }

bool StreamCall::TakeOutput(size_t size) {
  output_.Take(size);
  session_->CountOutput(-static_cast<int64_t>(size));
  if (handler_ != nullptr) handler_->OnTaken(size);
  return WritableIsDue();
}

bool StreamCall::WritableIsDue() const { return owes_writable_ && output_.size() < HighMark() / 2; }

void StreamCall::TellWritable() {
  // Several frames may have announced the room that the first telling has filled: then it is owed
  // again, but not yet.
  if (!open() || !WritableIsDue()) return;
  owes_writable_ = false;
  if (handler_ != nullptr) handler_->OnWritable();
}

void StreamCall::Finish(const absl::Status& status) {
  if (!open()) return;
  // Only the limits of the connection end an HTTP request before its route has answered.
  if (http_head_ == nullptr && headers_.is_plain_http()) {
    SendHttpHead({.code = 429, .content_type = ""});
  }
  finished_ = true;
  status_ = status;
  CancelTimer();
  ReportHandled(status.code());
  session_->Enqueue(this);
}

void StreamCall::Abandon() {
  if (closed_) return;
  Finish(IsBidirectional()
             ? absl::UnavailableError("conclave: the client has stopped reading this stream, and "
                                      "the member needs the memory; open the stream again")
             : absl::ResourceExhaustedError("the client does not take the response"));
  session_->ResetLater(this);
}

void StreamCall::OnDeadline() {
  deadline_timer_ = 0;
  const CallRef keep = shared_from_this();
  // The words of Go's context package, which etcd's clients know.
  Finish(absl::DeadlineExceededError("context deadline exceeded"));
  CloseHandler();
}

void StreamCall::Close() {
  if (std::exchange(closed_, true)) return;
  CancelTimer();
  if (!finished_) ReportHandled(absl::StatusCode::kCancelled);
  session_->CountInput(kept_reported_, 0);
  kept_reported_ = 0;
  session_->CountHeld(std::exchange(held_reported_, {}), {});
  session_->CountHttpReply(std::exchange(reply_reported_, 0), 0);
  session_->CountOutput(-static_cast<int64_t>(output_.size()));
  session_->KeepBuffer(output_.Release());
  session_ = nullptr;
  decoder_.Drop();
  CloseHandler();
}

void StreamCall::CloseHandler() {
  if (handler_ == nullptr) return;
  http_ = nullptr;
  const std::unique_ptr<StreamHandler> handler = std::move(handler_);
  handler->OnClosed();
}

void StreamCall::CancelTimer() {
  if (deadline_timer_ != 0) {
    session_->context().loop->CancelTimer(std::exchange(deadline_timer_, 0));
  }
}

void StreamCall::ReportHandled(absl::StatusCode code) {
  RpcObserver* const observer = session_->context().observer;
  if (observer == nullptr || method_ == nullptr) return;
  observer->OnHandled(*method_, code, session_->context().loop->Now() - started_at_);
}

}  // namespace conclave::server
