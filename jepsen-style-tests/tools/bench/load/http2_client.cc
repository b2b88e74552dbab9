#include "jepsen-style-tests/tools/bench/load/http2_client.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace conclave::client {

namespace {

constexpr std::size_t kFrameHeader = 5;  // a compression flag and a size (gRPC over HTTP2)
constexpr std::size_t kMessageMax = 256 << 20;

void AppendFrame(std::string_view message, std::string* out, std::size_t tail_size = 0) {
  const auto size = static_cast<std::uint32_t>(message.size() + tail_size);
  const char header[kFrameHeader] = {0, static_cast<char>(size >> 24),
                                     static_cast<char>(size >> 16), static_cast<char>(size >> 8),
                                     static_cast<char>(size)};
  out->append(header, kFrameHeader).append(message);
}

std::size_t SizeInFrame(const char* header) {
  std::size_t size = 0;
  for (std::size_t i = 1; i < kFrameHeader; ++i) {
    size = size << 8 | static_cast<unsigned char>(header[i]);
  }
  return size;
}

}  // namespace

void Http2Call::OnData(std::string_view bytes) {
  if (discards_messages_) return;
  // Most often a message comes whole, in one piece.
  if (input_.empty() && bytes.size() >= kFrameHeader &&
      bytes.size() == kFrameHeader + SizeInFrame(bytes.data())) {
    return OnMessage(bytes.substr(kFrameHeader));
  }
  input_.append(bytes);
  std::size_t at = 0;
  while (input_.size() - at >= kFrameHeader) {
    const std::size_t size = SizeInFrame(input_.data() + at);
    CHECK_MSG(size <= kMessageMax, "a response of more than 256 MiB");
    if (input_.size() - at < kFrameHeader + size) break;
    OnMessage(std::string_view(input_).substr(at + kFrameHeader, size));
    at += kFrameHeader + size;
  }
  input_.erase(0, at);
}

Http2Connection::Http2Connection(std::string endpoint, std::shared_ptr<ssl_ctx_st> tls,
                                 std::string token)
    : LoadConnection(std::move(endpoint), std::move(tls)), token_(std::move(token)) {}

void Http2Connection::Start(Http2Call* call, const std::string& method, std::string_view message,
                            bool last, std::string_view request_id, std::string_view tail) {
  CHECK(!call->open());
  CHECK(last || tail.empty());
  call->output_.clear();
  call->output_sent_ = 0;
  AppendFrame(message, &call->output_, tail.size());
  call->output_tail_ = tail;
  call->output_ends_ = last;
  call->method_ = &method;
  call->request_id_ = request_id;
  call->input_.clear();
  call->grpc_status_ = -1;
  call->grpc_message_.clear();
  call->stream_ = -1;  // until it has one
  if (state() == State::kDown || !session_->accepts_calls()) {
    refused_.push_back(call);
    return;
  }
  session_->Open(call);
  call->place_ = calls_.size();
  calls_.push_back(call);
}

void Http2Connection::Send(Http2Call* call, std::string_view message) {
  if (!call->open()) return;
  AppendFrame(message, &call->output_);
  if (session_ != nullptr) session_->Resume(call);
}

void Http2Connection::Cancel(Http2Call* call, const absl::Status& status) {
  if (std::erase(refused_, call) != 0) {
    call->stream_ = 0;
    return call->OnEnd(status);
  }
  if (!call->open()) return;
  session_->Cancel(call);
  End(call, status);
}

void Http2Connection::End(Http2Call* call, const absl::Status& status) {
  CHECK(call->place_ < calls_.size() && calls_[call->place_] == call);  // it ends once
  calls_[call->place_] = calls_.back();
  calls_[call->place_]->place_ = call->place_;
  calls_.pop_back();
  call->stream_ = 0;
  call->OnEnd(status);
}

void Http2Connection::EndRefused() {
  // What is started from here is refused at the next turn.
  for (Http2Call* call : std::exchange(refused_, {})) {
    call->stream_ = 0;
    call->OnEnd(absl::UnavailableError("not connected to " + endpoint()));
  }
}

void Http2Connection::OnConnecting() {
  session_ = std::make_unique<Http2Session>(
      authority(), token_,
      [this](Http2Call* call, const absl::Status& status) { End(call, status); });
}

bool Http2Connection::IsUsedUp() const {
  return state() == State::kUp && calls_.empty() && !session_->accepts_calls();
}

void Http2Connection::OnLost(const absl::Status& why) {
  session_.reset();
  while (!calls_.empty()) End(calls_.back(), why);
}

LoadConnection::Instant Http2Connection::AfterWrites() {
  if (IsUsedUp()) DropAsLost();
  EndRefused();
  return refused_.empty() ? Instant::max() : Instant::min();
}

Http2Loop::Http2Loop(const std::vector<std::string>& endpoints, std::size_t connections,
                     const LoadTls& tls, const std::string& token) {
  CHECK(!endpoints.empty());
  const std::shared_ptr<ssl_ctx_st> context = MakeLoadTls(tls, /*offers_http2=*/true);
  for (std::size_t i = 0; i < std::max<std::size_t>(connections, 1); ++i) {
    Add(std::make_unique<Http2Connection>(endpoints[i % endpoints.size()], context, token));
  }
}

}  // namespace conclave::client
