#include "server/http2/http1_response.h"

#include <iterator>

#include "base/check.h"
#include "fmt/format.h"
#include "server/http2/http_router.h"

namespace conclave::server {

namespace {

bool HasBody(int code) { return code != 204 && code != 304; }

}  // namespace

void Http1Response::SetListener(std::shared_ptr<HttpResponseListener> listener) {
  CHECK(listener_ == nullptr && state_ == State::kNew);
  listener_ = std::move(listener);
}

void Http1Response::Respond(const HttpResponse& response) {
  if (connection_ == nullptr || state_ != State::kNew) return;
  const bool has_body = HasBody(response.code);
  HttpResponse whole{
      .code = response.code, .content_type = response.content_type, .headers = response.headers};
  if (!asked_.keep_alive) whole.headers.emplace_back("Connection", "close");
  if (has_body) whole.headers.emplace_back("Content-Length", std::to_string(response.body.size()));
  WriteHead(whole);
  if (!asked_.head && has_body) connection_->Write(response.body);
  FinishWhenDrained();
}

void Http1Response::Start(const HttpResponse& beginning) {
  if (connection_ == nullptr || state_ != State::kNew) return;
  if (asked_.is_http10) asked_.keep_alive = false;
  HttpResponse head{
      .code = beginning.code, .content_type = beginning.content_type, .headers = beginning.headers};
  if (!asked_.keep_alive) head.headers.emplace_back("Connection", "close");
  if (!asked_.is_http10) head.headers.emplace_back("Transfer-Encoding", "chunked");
  WriteHead(head);
  state_ = State::kStarted;
  Write(beginning.body);
}

void Http1Response::Upgrade(const HttpResponse& agreement) {
  if (connection_ == nullptr || state_ != State::kNew) return;
  asked_.keep_alive = false;
  WriteHead(agreement);
  state_ = State::kUpgraded;
}

void Http1Response::Write(std::string_view bytes) {
  // An empty chunk would be the last one.
  if (connection_ == nullptr || asked_.head || bytes.empty()) return;
  if (state_ == State::kUpgraded || (state_ == State::kStarted && asked_.is_http10)) {
    connection_->Write(bytes);
  } else if (state_ == State::kStarted) {
    connection_->Write(fmt::format("{:x}\r\n", bytes.size()));
    connection_->Write(bytes);
    connection_->Write("\r\n");
  }
  if (!connection_->Writable()) owes_writable_ = true;
}

void Http1Response::End() {
  if (connection_ == nullptr || state_ == State::kNew || state_ == State::kEnded) return;
  const bool in_chunks = state_ == State::kStarted && !asked_.is_http10 && !asked_.head;
  if (in_chunks) connection_->Write("0\r\n\r\n");
  FinishWhenDrained();
}

void Http1Response::CutOff() {
  if (connection_ == nullptr || (state_ == State::kEnded && drain_timer_ == 0)) return;
  asked_.keep_alive = false;
  if (!connection_->Writable()) connection_->CloseAfterFlush(Duration::zero());
  Finish();
}

bool Http1Response::Writable() const {
  return connection_ != nullptr && state_ != State::kEnded && connection_->Writable();
}

void Http1Response::SetHeldInput(const HeldInput& held) {
  if (connection_ != nullptr && std::exchange(held_, held) != held) held_changed_();
}

void Http1Response::OnWritable() {
  if (drain_timer_ != 0) return Finish();
  if (listener_ == nullptr || state_ == State::kEnded || !std::exchange(owes_writable_, false)) {
    return;
  }
  const std::shared_ptr<HttpResponseListener> listener = listener_;
  listener->OnWritable();
}

void Http1Response::OnInput(std::string_view bytes) {
  if (listener_ == nullptr || state_ == State::kEnded || bytes.empty()) return;
  const std::shared_ptr<HttpResponseListener> listener = listener_;
  listener->OnInput(bytes);
}

void Http1Response::Detach() {
  CancelDrainTimer();
  connection_ = nullptr;
  done_ = nullptr;
  TellClosed();
}

void Http1Response::WriteHead(const HttpResponse& response) {
  std::string head = fmt::format("HTTP/1.1 {} {}\r\n", response.code, HttpReason(response.code));
  const auto add = [&head](std::string_view name, std::string_view value) {
    fmt::format_to(std::back_inserter(head), "{}: {}\r\n", name, value);
  };
  if (!response.content_type.empty()) add("Content-Type", response.content_type);
  for (const auto& [name, value] : asked_.common_headers) add(name, value);
  for (const auto& [name, value] : response.headers) add(name, value);
  head += "\r\n";
  connection_->Write(head);
}

// A large response counts against the member's memory budget until its listener is notified.
void Http1Response::FinishWhenDrained() {
  constexpr Duration kDrainTimeout = Seconds(120);
  if (listener_ == nullptr || connection_->Writable()) return Finish();
  state_ = State::kEnded;
  EventLoop* const loop = connection_->loop();
  drain_timer_ = loop->RunAt(loop->Now() + kDrainTimeout, [this] { CutOff(); });
}

void Http1Response::CancelDrainTimer() {
  if (drain_timer_ != 0) connection_->loop()->CancelTimer(std::exchange(drain_timer_, 0));
}

// A listener is not told from within the function that has ended the response; without one there is
// nobody who could mind.
void Http1Response::Finish() {
  CancelDrainTimer();
  state_ = State::kEnded;
  if (listener_ == nullptr) return TellClosed();
  connection_->loop()->Post([self = shared_from_this()] { self->TellClosed(); });
}

void Http1Response::TellClosed() {
  connection_ = nullptr;
  if (const auto listener = std::exchange(listener_, nullptr)) listener->OnClosed();
  if (const Done done = std::exchange(done_, nullptr)) done(asked_.keep_alive);
}

}  // namespace conclave::server
