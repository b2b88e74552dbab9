#include "server/http2/http_stream.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "fmt/format.h"
#include "server/http2/chunked_input.h"
#include "server/http2/http1_parser.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/http_router.h"
#include "server/http2/stream_call.h"

namespace conclave::server {

namespace {

// A reply that a handler has yet to make counts as this much.
constexpr size_t kPendingReplyBytes = 16 << 10;

}  // namespace

// A route may keep it longer than the stream exists.
class HttpStream::Response final : public HttpResponseWriter {
 public:
  using Headers = std::vector<std::pair<std::string, std::string>>;

  Response(StreamCall* call, bool omits_body, Headers common_headers)
      : call_(call), omits_body_(omits_body), common_headers_(std::move(common_headers)) {}

  void SetListener(std::shared_ptr<HttpResponseListener> listener) override {
    CHECK(listener_ == nullptr && !started_);
    listener_ = std::move(listener);
  }

  void Respond(const HttpResponse& response) override {
    if (!IsOpen() || started_) return;
    if (response.code == 204 || response.code == 304) {
      omits_body_ = true;
    } else {
      common_headers_.emplace_back("content-length", std::to_string(response.body.size()));
    }
    Start(response);
    if (listener_ == nullptr || response.code >= 400) SetReplyBytes(call_->queued_bytes());
    End();
  }

  void Start(const HttpResponse& beginning) override {
    if (!IsOpen() || std::exchange(started_, true)) return;
    HttpResponse head{.code = beginning.code,
                      .content_type = beginning.content_type,
                      .headers = std::move(common_headers_)};
    head.headers.insert(head.headers.end(), beginning.headers.begin(), beginning.headers.end());
    call_->SendHttpHead(std::move(head));
    Write(beginning.body);
  }

  void Write(std::string_view bytes) override {
    if (IsOpen() && started_ && !omits_body_ && !bytes.empty()) call_->SendHttpBody(bytes);
  }

  void End() override {
    if (IsOpen() && started_) call_->Finish(absl::OkStatus());
  }

  void CutOff() override {
    if (call_ != nullptr) call_->Abandon();
  }

  // No route asks for this, because an HTTP/2 request cannot have an Upgrade header.
  void Upgrade(const HttpResponse&) override { CutOff(); }

  bool Writable() const override { return IsOpen() && call_->Writable(); }

  void SetHeldInput(const HeldInput& held) override {
    if (call_ != nullptr && std::exchange(held_, held) != held) call_->OnHttpInputChanged();
  }

  void SetReplyBytes(size_t bytes) {
    reply_bytes_ = bytes;
    call_->OnHttpInputChanged();
  }

  const HeldInput& held_input() const { return held_; }
  size_t reply_bytes() const { return reply_bytes_; }

  void OnWritable() {
    if (const auto listener = listener_) listener->OnWritable();
  }

  void OnClosed() {
    call_ = nullptr;
    if (const auto listener = std::exchange(listener_, nullptr)) listener->OnClosed();
  }

 private:
  bool IsOpen() const { return call_ != nullptr && call_->open(); }

  StreamCall* call_;  // nullptr once the stream is closed
  bool omits_body_;
  bool started_ = false;
  Headers common_headers_;
  HeldInput held_;
  size_t reply_bytes_ = 0;
  std::shared_ptr<HttpResponseListener> listener_;
};

HttpStream::HttpStream(const ServerContext* context, StreamCall* call,
                       std::shared_ptr<const CallPeer> peer)
    : context_(context),
      call_(call),
      peer_(std::move(peer)),
      announced_bytes_(call->headers().verdict().content_length.value_or(0)),
      too_large_(announced_bytes_ > context->http.body_bytes_max) {}

void HttpStream::OnMessage(std::string_view bytes) {
  const size_t limit = context_->http.body_bytes_max;
  too_large_ |= body_.size() + bytes.size() > limit;
  if (too_large_) return std::string().swap(body_);
  AppendBounded(body_, bytes, announced_bytes_ > 0 ? announced_bytes_ : limit);
}

void HttpStream::OnHalfClose() {
  // The HTTP/1 parser reads the head, so that both protocols have the same rules and limits.
  Http1Parser parser(context_->http);
  parser.Add(call_->headers().AsHttp1Head());
  if (too_large_) parser.Fail(413, "the request's body is too large");
  HttpRequest request;
  if (parser.Next(&request) != Http1Parser::Result::kRequest) {
    const int code = parser.error_code() != 0 ? parser.error_code() : 400;
    return Response(call_, false, {})
        .Respond({.code = code,
                  .body = fmt::format("{} {}: {}\n", code, HttpReason(code), parser.error_text())});
  }
  request.body = std::exchange(body_, {});
  request.peer = peer_;
  const HttpRouter router(&context_->routes, &context_->http);
  response_ =
      std::make_shared<Response>(call_, request.method == "HEAD", router.CommonHeaders(request));
  const HttpRouter::Found found = router.Find(request);
  if (found.route == nullptr) return response_->Respond(found.refusal);
  if (found.route->serve != nullptr) {
    return found.route->serve(*context_, std::move(request), response_);
  }
  response_->SetReplyBytes(kPendingReplyBytes);
  found.route->handler(
      request, [response = response_](const HttpResponse& answer) { response->Respond(answer); });
}

void HttpStream::OnWritable() {
  if (response_ != nullptr) response_->OnWritable();
}

void HttpStream::OnClosed() {
  if (response_ != nullptr) response_->OnClosed();
}

HeldInput HttpStream::held_input() const {
  if (response_ != nullptr) return response_->held_input();
  return {.partial = body_.empty() ? 0 : body_.capacity()};
}

size_t HttpStream::reply_bytes() const {
  return response_ != nullptr ? response_->reply_bytes() : 0;
}

size_t HttpStream::missing_bytes() const {
  const bool expects_more = !too_large_ && !call_->input_ended() && announced_bytes_ > body_.size();
  return expects_more ? announced_bytes_ - body_.size() : 0;
}

}  // namespace conclave::server
