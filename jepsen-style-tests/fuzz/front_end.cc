#include "jepsen-style-tests/fuzz/front_end.h"

#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"

namespace conclave::fuzz {

namespace {

using server::CallRef;

class Chat : public server::StreamHandler {
 public:
  Chat(server::EventLoop* loop, CallRef call) : loop_(loop), call_(std::move(call)) {}
  void OnMessage(std::string_view message) override {
    call_->SendBytes(message);
    if (!message.empty()) return;
    call_->PauseReading();
    loop_->Post([call = call_] { call->ResumeReading(); });
  }
  void OnHalfClose() override { call_->Finish(absl::OkStatus()); }
  void OnClosed() override { CHECK(!call_->open()); }

 private:
  server::EventLoop* const loop_;
  const CallRef call_;
};

void Echo(const CallRef& call, std::string_view request) {
  call->SendBytes(request);
  call->Finish(absl::OkStatus());
}

void Stream(const CallRef& call, std::string_view request) {
  for (int i = 0; i < 5; ++i) call->SendBytes(std::string(20'000, 'x').append(request));
  call->Finish(absl::OutOfRangeError("no more"));
}

}  // namespace

FrontEnd::FrontEnd() : server_(Context()) {}

server::ServerContext FrontEnd::Context() {
  using server::MethodKind;
  methods_.Add({.path = kEcho, .kind = MethodKind::kUnary, .on_request = Echo, .on_start = {}});
  methods_.Add(
      {.path = kStream, .kind = MethodKind::kServerStream, .on_request = Stream, .on_start = {}});
  methods_.Add({.path = kChat,
                .kind = MethodKind::kBidirectional,
                .on_request = {},
                .on_start = [this](const CallRef& call) {
                  call->SetHandler(std::make_unique<Chat>(loop_.get(), call));
                }});
  server::ServerContext context;
  context.loop = loop_.get();
  context.methods = &methods_;
  const auto answer = [this](const server::HttpRequest& request, server::HttpRespond respond) {
    server::HttpResponse response{.body = request.path + "?" + request.query + request.body};
    if (request.query.empty()) return respond(std::move(response));
    loop_->Post([response, respond] { respond(response); });
  };
  context.routes = {{"GET", "/", answer}, {"POST", "/", answer}};
  return context;
}

void FrontEnd::Serve(int client, std::string* heard) {
  char buffer[64 << 10];
  for (bool busy = true; busy;) {
    busy = loop_->RunTurn(Duration::zero());
    const ssize_t got = ::recv(client, buffer, sizeof(buffer), 0);
    if (got > 0) heard->append(buffer, static_cast<size_t>(got));
    busy |= got > 0;
  }
}

std::string FrontEnd::Hear(std::string_view bytes, size_t step) {
  auto [servers, client] = server::MakeSocketPair();
  server_.Serve(std::move(servers));
  std::string heard;
  while (!bytes.empty()) {
    const std::string_view piece = bytes.substr(0, step == 0 ? bytes.size() : step);
    const ssize_t sent = ::send(client.get(), piece.data(), piece.size(), MSG_NOSIGNAL);
    if (sent < 0) break;  // the server has closed
    bytes.remove_prefix(static_cast<size_t>(sent));
    Serve(client.get(), &heard);
  }
  ::shutdown(client.get(), SHUT_WR);  // fails if the server was quicker
  Serve(client.get(), &heard);
  client.Reset();
  while (loop_->RunTurn(Duration::zero())) {
  }
  CHECK(server_.connection_count() == 0);
  return heard;
}

}  // namespace conclave::fuzz
