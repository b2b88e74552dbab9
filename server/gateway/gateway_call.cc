#include "server/gateway/gateway_call.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "fmt/format.h"
#include "server/gateway/gateway.h"
#include "server/gateway/json_messages.h"
#include "server/http2/message_decoder.h"

namespace conclave::server {

namespace {

// A longer body is read beside the lane: 2 MiB take some 30 ms.
constexpr size_t kLongBodyBytes = 64 << 10;
// So is a message of a stream that has at least this size, while a long body waits.
constexpr size_t kLongMessageBytes = 256;
// A longer response in parts is written as they come.
constexpr size_t kWholeResponseBytesMax = 256 << 10;
// Of it, what is written in one turn: each MiB takes some ms, and a part may be all of it.
constexpr size_t kWrittenBytesMax = 128 << 10;
// Of a stream's; others on the lane have their turn in between.
constexpr int kMessagesATurn = 64;

}  // namespace

GatewayCall::GatewayCall(const ServerContext* lane, const GatewayMethod* types,
                         const Method* method, HttpRequest request,
                         std::shared_ptr<HttpResponseWriter> response)
    : lane_(lane),
      types_(types),
      method_(method),
      request_(std::move(request)),
      certificate_names_user_(request_.path.find("/config/") != std::string::npos &&
                              CertificateNamesUser(lane->http, request_)),
      response_(std::move(response)),
      unread_(request_.body) {}

// A name of gRPC's metadata is a header Grpc-Metadata-Name.
std::optional<std::string_view> GatewayCall::Metadata(std::string_view name) const {
  constexpr std::string_view kMetadata = "grpc-metadata-";
  constexpr std::string_view kOfHttp = "grpcgateway-";
  if (name == "grpcgateway-accept" && certificate_names_user_) return std::nullopt;
  for (const auto& [header, value] : request_.headers) {
    const std::string_view key = header;
    if (key.starts_with(kMetadata) ? key.substr(kMetadata.size()) == name
                                   : key == name && name == "authorization") {
      return value;
    }
    if (name.starts_with(kOfHttp) && key == name.substr(kOfHttp.size())) return value;
  }
  // That it is there tells a gateway's call from others.
  if (name == "grpcgateway-accept") return "";
  return std::nullopt;
}

void GatewayCall::SetHandler(std::unique_ptr<StreamHandler> handler) {
  CHECK(handler_ == nullptr);
  handler_ = std::move(handler);
}

// --- The request ---------------------------------------------------------------------------------

void GatewayCall::Begin(Instant deadline) {
  begun_ = lane_->loop->Now();
  if (deadline != kNever) {
    deadline_ = deadline;
    deadline_timer_ = lane_->loop->RunAt(deadline, [self = shared_from_this()] {
      self->deadline_timer_ = 0;
      self->Finish(absl::DeadlineExceededError("context deadline exceeded"));
    });
  }
  if (method_->kind == MethodKind::kBidirectional) {
    StartMethod();
    method_->on_start(shared_from_this());
    return Feed();
  }
  if (request_.body.size() < kLongBodyBytes || lane_->beside == nullptr) {
    return OnRequest(ReadRequest(request_.body));
  }
  response_->SetHeldInput({.decoding = request_.body.capacity()});
  ReadBeside(std::move(request_.body), &GatewayCall::OnRequest);
}

void GatewayCall::ReadBeside(std::string json,
                             void (GatewayCall::*done)(const absl::StatusOr<std::string>&)) {
  lane_->beside->Post(
      [self = shared_from_this(), loop = lane_->loop, body = std::move(json), done]() mutable {
        // The body of a closed call is no longer counted, so it must not wait for others like it.
        absl::StatusOr<std::string> message = absl::CancelledError();
        if (self->state_ != State::kClosed) message = self->ReadRequest(body);
        std::string().swap(body);
        loop->Post([self = std::move(self), message = std::move(message), done] {
          (*self.*done)(message);
        });
      });
}

absl::StatusOr<std::string> GatewayCall::ReadRequest(std::string_view body) const {
  if (body.find_first_not_of(" \t\r\n") == std::string_view::npos) return std::string();
  return TakeMessage(body);  // what follows it is ignored
}

absl::StatusOr<std::string> GatewayCall::TakeMessage(std::string_view& text) const {
  const absl::StatusOr<std::string_view> json = TakeJsonObject(text);
  if (!json.ok()) return json.status();
  return MessageFromJson(types_->request_type, *json);
}

void GatewayCall::OnRequest(const absl::StatusOr<std::string>& message) {
  if (state_ == State::kClosed) return;
  std::string().swap(request_.body);
  response_->SetHeldInput({});
  if (!open()) return;
  if (!message.ok()) return Finish(message.status());
  StartMethod();
  CountReceived(message->size());
  if (open()) method_->on_request(shared_from_this(), *message);
}

void GatewayCall::StartMethod() {
  state_ = State::kRunning;
  if (RpcObserver* observer = lane_->observer) observer->OnStarted(*method_);
}

// Ends the call if the message is longer than those of gRPC may be.
void GatewayCall::CountReceived(size_t bytes) {
  const size_t most = lane_->http2.receive_message_bytes_max;
  if (bytes > most) {
    return Finish(absl::ResourceExhaustedError(
        fmt::format("grpc: received message larger than max ({} vs. {})", bytes, most)));
  }
  if (RpcObserver* observer = lane_->observer) observer->OnMessageReceived(*method_, bytes);
}

void GatewayCall::Feed() {
  feeding_ = false;
  int fed = 0;
  while (fed < kMessagesATurn && open() && !paused_ && handler_ != nullptr && FeedOne()) ++fed;
  if (fed == kMessagesATurn) FeedLater();
  ReportUnread();
}

void GatewayCall::ReportUnread() {
  if (unread_.empty()) {
    unread_ = {};
    std::string().swap(request_.body);
  }
  HeldInput held{.decoding = decoding_bytes_};
  if (!unread_.empty()) held.other += request_.body.capacity();
  if (decoded_ && decoded_->ok()) held.other += (*decoded_)->capacity();
  response_->SetHeldInput(held);
}

void GatewayCall::FeedLater() {
  if (std::exchange(feeding_, true)) return;
  lane_->loop->Post([self = shared_from_this()] { self->Feed(); });
}

bool GatewayCall::FeedOne() {
  if (decoding_bytes_ > 0) return false;
  if (decoded_) return FeedMessage(*std::exchange(decoded_, std::nullopt));
  unread_.remove_prefix(std::min(unread_.find_first_not_of(" \t\r\n"), unread_.size()));
  if (unread_.empty() && response_->HasMoreInput()) return false;
  if (unread_.empty() && input_ != Input::kNothing) {
    if (std::exchange(input_, Input::kHalfClose) == Input::kMessages) handler_->OnHalfClose();
    return false;
  }
  if (unread_.size() >= kLongBodyBytes && lane_->beside != nullptr) {
    if (const size_t size = SizeOfJsonObject(unread_); size >= kLongMessageBytes) {
      decoding_bytes_ = size;
      ReadBeside(std::string(unread_.substr(0, size)), &GatewayCall::OnLongMessage);
      unread_.remove_prefix(size);
      return false;
    }
  }
  return FeedMessage(TakeMessage(unread_));
}

void GatewayCall::OnLongMessage(const absl::StatusOr<std::string>& message) {
  if (state_ == State::kClosed) return;
  decoding_bytes_ = 0;
  if (open()) decoded_ = message;
  Feed();
}

bool GatewayCall::FeedMessage(const absl::StatusOr<std::string>& message) {
  if (!message.ok()) {
    Finish(message.status());
    return false;
  }
  if (input_ == Input::kNothing) input_ = Input::kMessages;
  CountReceived(message->size());
  if (open()) handler_->OnMessage(*message);
  return true;
}

// Further messages of a stream.
void GatewayCall::OnInput(std::string_view text) {
  if (!open() || method_->kind != MethodKind::kBidirectional) return;
  if (unread_.size() + text.size() > lane_->http.body_bytes_max) {
    return Finish(absl::ResourceExhaustedError("too many request bytes are queued for this call"));
  }
  std::string& body = request_.body;
  size_t read = body.size() - unread_.size();
  if (read > body.size() / 2) body.erase(0, std::exchange(read, 0));
  body.append(text);
  unread_ = std::string_view(body).substr(read);
  if (!paused_) FeedLater();
  ReportUnread();
}

void GatewayCall::ResumeReading() {
  // Not from here: the handler that resumes does not expect messages before it returns.
  if (std::exchange(paused_, false) && open()) FeedLater();
}

// --- The response --------------------------------------------------------------------------------

void GatewayCall::Send(const google::protobuf::MessageLite& message) {
  if (open()) SendBytes(message.SerializeAsString());
}

void GatewayCall::SendBytes(std::string_view message) {
  if (!open()) return;
  if (!unwritten_.empty() && !message.empty()) {
    BeginMessage(message.size());
    return SendPart(std::string(message));
  }
  CountSent(message.size());
  if (is_stream()) {
    WriteLine(message);
  } else {
    message_ = message;
  }
  AfterOutput(kMessagePrefixBytes + message.size());
}

void GatewayCall::BeginMessage(size_t bytes) {
  if (!open()) return;
  CHECK(part_bytes_left_ == 0);
  CountSent(bytes);
  part_bytes_left_ = bytes;
  message_.clear();
  in_pieces_ = bytes > kWholeResponseBytesMax || !unwritten_.empty();
  AfterOutput(kMessagePrefixBytes);
}

void GatewayCall::SendPart(std::string part) {
  if (!open()) return;
  CHECK(!part.empty() && part.size() <= part_bytes_left_);
  part_bytes_left_ -= part.size();
  if (in_pieces_) {
    untaken_bytes_ += part.size();
    unwritten_bytes_ += part.size();
    unwritten_.push_back({std::move(part), part_bytes_left_ == 0});
    return WriteSome();
  }
  message_ += part;
  if (part_bytes_left_ == 0 && is_stream()) WriteLine(std::exchange(message_, {}));
  AfterOutput(part.size());
}

void GatewayCall::WriteSome() {
  if (state_ == State::kClosed || unwritten_.empty() || writes_later_) return;
  if (started_ && !response_->Writable()) {
    owes_writable_ = true;  // and goes on then
    return;
  }
  const size_t before = unwritten_bytes_;
  while (!unwritten_.empty() && before - unwritten_bytes_ < kWrittenBytesMax) {
    const absl::StatusOr<std::string> json = NextPiece();
    if (!json.ok()) {
      DropUnwritten();
      if (open()) return Finish(json.status());
      return EndResponse(json.status());
    }
    if (!json->empty()) Write(*json);
  }
  if (!started_ || response_->Writable()) TellTaken();
  if (!unwritten_.empty() || !response_->Writable()) owes_writable_ = true;
  if (!unwritten_.empty()) {
    WriteLater();
  } else if (!open()) {
    EndResponse(status_);
  }
}

// By a timer, for what is posted may still run in this turn.
void GatewayCall::WriteLater() {
  writes_later_ = true;
  lane_->loop->RunAt(lane_->loop->Now(), [self = shared_from_this()] {
    self->writes_later_ = false;
    self->WriteSome();
    self->TellWritable();
  });
}

absl::StatusOr<std::string> GatewayCall::NextPiece() {
  std::string json;
  // Stops at the end of a message, because a WebSocket needs each line in a write of its own.
  const Part& part = unwritten_.front();
  if (!pieces_) {
    pieces_.emplace(types_->response_type);
    if (is_stream()) json = "{\"result\":";
  }
  const std::string_view bytes = std::string_view(part.bytes).substr(written_, kWrittenBytesMax);
  absl::StatusOr<std::string> piece = pieces_->Add(bytes);
  if (!piece.ok()) return piece;
  json += *piece;
  written_ += bytes.size();
  unwritten_bytes_ -= bytes.size();
  if (written_ < part.bytes.size()) return json;
  const bool ends_message = part.ends_message;
  unwritten_.pop_front();
  written_ = 0;
  if (!ends_message) return json;
  piece = pieces_->End();
  if (!piece.ok()) return piece;
  pieces_.reset();
  return std::move(json) + *piece + (is_stream() ? "}\n" : "");
}

void GatewayCall::DropUnwritten() {
  unwritten_.clear();
  unwritten_bytes_ = written_ = 0;
}

void GatewayCall::WriteLine(std::string_view message) {
  const absl::StatusOr<std::string> json = ResponseToJson(types_->response_type, message);
  if (!json.ok()) return Finish(json.status());
  Write(fmt::format("{{\"result\":{}}}\n", *json));
}

void GatewayCall::Write(std::string_view text) {
  if (std::exchange(started_, true)) return response_->Write(text);
  HttpResponse beginning{.content_type = "application/json",
                         .body = std::string(text),
                         .headers = {{"Grpc-Metadata-Content-Type", "application/grpc"}}};
  // Without this header, nginx holds back the messages of a stream until its buffer is full.
  if (is_stream()) beginning.headers.emplace_back("X-Accel-Buffering", "no");
  response_->Start(beginning);
}

void GatewayCall::CountSent(size_t bytes) {
  if (RpcObserver* observer = lane_->observer) observer->OnMessageSent(*method_, bytes);
}

// Bytes count as taken once the connection has room after them: whoever carries calls from lane to
// lane counts them as gRPC has them.
void GatewayCall::AfterOutput(size_t bytes) {
  untaken_bytes_ += bytes;
  if (!is_stream() && part_bytes_left_ == 0) return;  // a whole response counts until OnClosed
  if (started_ && !response_->Writable()) {
    owes_writable_ = true;
  } else {
    TellTaken();
  }
}

void GatewayCall::TellTaken() {
  const size_t taken = untaken_bytes_ - unwritten_bytes_;
  untaken_bytes_ = unwritten_bytes_;
  if (handler_ != nullptr) handler_->OnTaken(taken);
}

void GatewayCall::TellWritable() {
  if (!open() || !unwritten_.empty() || !response_->Writable()) return;
  if (std::exchange(owes_writable_, false) && handler_ != nullptr) handler_->OnWritable();
}

bool GatewayCall::Writable() const { return open() && !owes_writable_; }

void GatewayCall::OnWritable() {
  TellTaken();
  WriteSome();
  TellWritable();
}

void GatewayCall::Finish(const absl::Status& status) {
  if (!open()) return;
  End(State::kFinished, status.code());
  status_ = status;
  if ((status.ok() || is_stream()) && !unwritten_.empty()) return;  // ends when all is written
  DropUnwritten();
  EndResponse(status);
}

void GatewayCall::EndResponse(const absl::Status& status) {
  if (started_) {
    const bool is_whole = status.ok() && part_bytes_left_ == 0;
    if (is_stream() ? pieces_.has_value() : !is_whole) return response_->CutOff();
    if (!status.ok()) Write(GatewayErrorLine(status));
    return response_->End();
  }
  if (!status.ok()) {
    return response_->Respond(is_stream() ? GatewayStreamError(status) : GatewayError(status));
  }
  if (is_stream()) {
    Write("");
    return response_->End();
  }
  absl::StatusOr<std::string> json =
      ResponseToJson(types_->response_type, std::exchange(message_, {}));
  if (!json.ok()) return response_->Respond(GatewayError(json.status()));
  response_->Respond({.content_type = "application/json",
                      .body = *std::move(json),
                      .headers = {{"Grpc-Metadata-Content-Type", "application/grpc"}}});
}

void GatewayCall::Abandon() {
  Finish(absl::ResourceExhaustedError("the client does not take the response"));
  DropUnwritten();
  response_->CutOff();
}

// --- The end -------------------------------------------------------------------------------------

void GatewayCall::OnClosed() {
  End(State::kClosed, absl::StatusCode::kCancelled);
  lane_ = nullptr;
  unread_ = {};
  std::string().swap(request_.body);
  DropUnwritten();
  pieces_.reset();
  untaken_bytes_ = 0;
  if (const std::unique_ptr<StreamHandler> handler = std::move(handler_)) handler->OnClosed();
}

void GatewayCall::End(State next, absl::StatusCode code) {
  if (deadline_timer_ != 0) lane_->loop->CancelTimer(std::exchange(deadline_timer_, 0));
  if (state_.exchange(next) != State::kRunning || lane_->observer == nullptr) return;
  lane_->observer->OnHandled(*method_, code, lane_->loop->Now() - begun_);
}

}  // namespace conclave::server
