#include "server/http2/http1.h"

#include <string>
#include <utility>

#include "fmt/format.h"
#include "server/http2/connection_peer.h"

namespace conclave::server {

namespace {

// Requests that arrive while another is served wait here up to this many bytes, the rest in the
// kernel.
constexpr size_t kPipelineBytesMax = 64 << 10;

// While a request is served, a head of up to this size is part of the fixed cost of a connection.
constexpr size_t kOrdinaryHeadBytes = 16 << 10;

// A client that has ended its output may still want its answer, as `nc -N` does, or have left. One
// that waits for longer than this has left, as far as calls of services go.
constexpr Duration kAnswerAfterInputEnd = Seconds(1);

}  // namespace

Http1Session::Http1Session(const ServerContext* context, Connection* connection)
    : context_(context),
      connection_(connection),
      router_(&context->routes, &context->http),
      parser_(context->http),
      peer_(PeerOf(*connection)),
      account_(context->request_memory, connection,
               {.set_waiting = [this](bool) { UpdateTimer(true); }, .evict = [this] { Evict(); }}) {
}

Http1Session::~Http1Session() {
  if (timer_ != 0) context_->loop->CancelTimer(timer_);
  if (response_ != nullptr) std::exchange(response_, nullptr)->Detach();
}

void Http1Session::OnBytes(std::string_view bytes) {
  if (closed_) return;
  // The limit keeps endless framing, such as WebSocket pongs, from hiding a stalled request.
  received_bytes_ += bytes.size();
  if (received_bytes_ <= 2 * context_->http.body_bytes_max) account_.CountProgress(bytes.size());
  if (response_ != nullptr && response_->is_upgraded()) return response_->OnInput(bytes);
  parser_.Add(bytes);
  ServeRequests();
  UpdateTimer(true);
}

void Http1Session::OnDrained() {
  if (response_ != nullptr) return response_->OnWritable();
  ServeRequests();
}

bool Http1Session::OnInputEnd() {
  input_ended_ = true;
  ServeRequests();
  UpdateTimer(true);
  return true;
}

void Http1Session::ServeRequests() {
  if (std::exchange(serving_, true)) return;
  while (!closed_ && response_ == nullptr && connection_->Writable()) {
    HttpRequest request;
    const Http1Parser::Result result = parser_.Next(&request);
    if (result == Http1Parser::Result::kRequest) {
      Serve(std::move(request));
    } else if (parser_.is_noise()) {
      Close();
    } else if (result == Http1Parser::Result::kError) {
      Refuse(parser_.error_code(), parser_.error_text());
    } else if (input_ended_) {
      Close();
    } else {
      if (parser_.TakeExpectContinue()) connection_->Write("HTTP/1.1 100 Continue\r\n\r\n");
      break;
    }
  }
  serving_ = false;
  UpdateAccount();
}

void Http1Session::Serve(HttpRequest request) {
  request.peer = peer_;
  const std::shared_ptr<Http1Response> response =
      NewResponse({.head = request.method == "HEAD",
                   .is_http10 = parser_.is_http10(),
                   .keep_alive = parser_.keep_alive() && !draining_,
                   .common_headers = router_.CommonHeaders(request)});
  const size_t head_bytes = HeadBytesOf(request);
  served_head_bytes_ = head_bytes > kOrdinaryHeadBytes ? head_bytes : 0;
  response->SetHeldInput({.decoding = request.body.empty() ? 0 : request.body.capacity()});
  const HttpRouter::Found found = router_.Find(request);
  if (found.route == nullptr) return response->Respond(found.refusal);
  if (found.route->serve != nullptr) {
    found.route->serve(*context_, std::move(request), response);
    if (response->is_upgraded()) response->OnInput(parser_.TakeRest());
    return;
  }
  found.route->handler(request,
                       [response](const HttpResponse& answer) { response->Respond(answer); });
}

std::shared_ptr<Http1Response> Http1Session::NewResponse(Http1Response::Asked asked) {
  response_ = std::make_shared<Http1Response>(
      connection_, std::move(asked), [this](bool keep_alive) { OnAnswered(keep_alive); },
      [this] { UpdateAccount(); });
  return response_;
}

void Http1Session::OnAnswered(bool keep_alive) {
  response_ = nullptr;
  served_head_bytes_ = 0;
  if (!keep_alive) return Close();
  ServeRequests();
  UpdateTimer(true);
}

void Http1Session::Refuse(int code, std::string_view text) {
  NewResponse({.keep_alive = false})
      ->Respond({.code = code, .body = fmt::format("{} {}: {}\n", code, HttpReason(code), text)});
}

void Http1Session::Drain() {
  draining_ = true;
  if (response_ == nullptr) return Close();
  response_->CloseAfter();
}

void Http1Session::Close() {
  closed_ = true;
  if (timer_ != 0) context_->loop->CancelTimer(std::exchange(timer_, 0));
  connection_->CloseAfterFlush(context_->http2.close_flush_limit);
  // The socket may stay open for seconds.
  parser_.Fail(400, "");
  if (response_ == nullptr) account_.Close();
}

void Http1Session::UpdateAccount() {
  if (closed_ || serving_) return;  // ServeRequests calls it at its end
  parser_.Shrink();
  const bool parses = response_ == nullptr && connection_->Writable();
  if (!parses && parser_.buffered_bytes() > kPipelineBytesMax) {
    connection_->PauseReading();
  } else {
    connection_->ResumeReading();
  }
  HeldInput held = response_ != nullptr ? response_->held_input() : HeldInput();
  held.other += served_head_bytes_;
  (parses ? held.partial : held.other) += parser_.held_bytes();
  const size_t before = std::exchange(request_bytes_, held.partial + held.decoding);
  const bool finished_request = request_bytes_ < before / 2;
  if (finished_request || request_bytes_ <= RequestMemory::kSmallBytes) received_bytes_ = 0;
  account_.Update(held, finished_request);
}

// A request that is being served and holds no memory still gets its response, before the error.
void Http1Session::Evict() {
  parser_.Fail(429, kEvictionText);
  if (response_ != nullptr &&
      (response_->is_upgraded() || response_->held_input().total() + served_head_bytes_ > 0)) {
    const std::shared_ptr<Http1Response> response = response_;
    return response->CutOff();
  }
  ServeRequests();
}

void Http1Session::UpdateTimer(bool progress) {
  if (closed_) return;
  const Http1Parser::Stage stage = parser_.stage();
  // The head as a whole has a limit, so that a byte now and then does not extend it; a body only
  // has to keep moving.
  const bool restart = stage != timed_stage_ || (progress && stage != Http1Parser::Stage::kHead);
  if (response_ == nullptr && timer_ != 0 && !restart && !account_.waiting()) return;
  if (timer_ != 0) context_->loop->CancelTimer(std::exchange(timer_, 0));
  timed_stage_ = stage;
  if (response_ != nullptr) {  // it is the handler that takes its time
    if (input_ended_ && response_->has_listener()) CloseSoon();
    return;
  }
  if (account_.waiting()) return;
  timer_ = context_->loop->RunAt(context_->loop->Now() + Patience(), [this] {
    timer_ = 0;
    if (timed_stage_ == Http1Parser::Stage::kIdle) return Close();
    Refuse(408, "the request did not arrive in time");
  });
}

void Http1Session::CloseSoon() {
  timer_ = context_->loop->RunAt(context_->loop->Now() + kAnswerAfterInputEnd, [this] {
    timer_ = 0;
    Close();
  });
}

Duration Http1Session::Patience() const {
  switch (timed_stage_) {
    case Http1Parser::Stage::kIdle:
      return context_->http2.idle_timeout_http1;
    case Http1Parser::Stage::kHead:
      return context_->http2.handshake_timeout;
    case Http1Parser::Stage::kBody:
      return context_->http2.partial_frame_timeout;
  }
  return {};
}

}  // namespace conclave::server
