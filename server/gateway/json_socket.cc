#include "server/gateway/json_socket.h"

#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "base/text.h"

namespace conclave::server {

namespace {

constexpr std::string_view kBearer = "Bearer";

std::string_view Trim(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

// A browser cannot set headers of a socket, so its token comes as the name of a protocol, or as a
// cookie, which counts more.
std::string_view TokenOf(const HttpRequest& request) {
  constexpr std::string_view kCookie = "token=";
  std::string_view cookies = request.Header("cookie");
  while (!cookies.empty()) {
    const size_t end = std::min(cookies.find(';'), cookies.size());
    const std::string_view cookie = Trim(cookies.substr(0, end));
    if (cookie.starts_with(kCookie)) return cookie.substr(kCookie.size());
    cookies.remove_prefix(std::min(end + 1, cookies.size()));
  }
  const std::string_view protocols = request.Header("sec-websocket-protocol");
  const size_t comma = protocols.find(',');
  if (comma == std::string_view::npos || Trim(protocols.substr(0, comma)) != kBearer) return {};
  return Trim(protocols.substr(comma + 1));
}

}  // namespace

bool JsonSocket::IsWanted(const HttpRequest& request) {
  return request.method == "GET" &&
         absl::EqualsIgnoreCase(ToAbsl(request.Header("upgrade")), "websocket");
}

void JsonSocket::Open(HttpRequest request, const std::shared_ptr<HttpResponseWriter>& connection,
                      size_t message_bytes_max, Serve serve) {
  const std::string_view key = request.Header("sec-websocket-key");
  if (key.empty() || request.Header("sec-websocket-version") != "13") {
    return connection->Respond({.code = 400,
                                .body = "expected a WebSocket of version 13\n",
                                .headers = {{"Sec-WebSocket-Version", "13"}}});
  }
  HttpResponse agreement{.code = 101,
                         .content_type = "",
                         .headers = {{"Upgrade", "websocket"},
                                     {"Connection", "Upgrade"},
                                     {"Sec-WebSocket-Accept", WebSocketAccept(key)}}};
  if (request.Header("sec-websocket-protocol").starts_with(kBearer)) {
    agreement.headers.emplace_back("Sec-WebSocket-Protocol", kBearer);
  }
  connection->SetListener(std::make_shared<JsonSocket>(std::move(request), connection,
                                                       message_bytes_max, std::move(serve)));
  connection->Upgrade(agreement);
  connection->SetHeldInput({});
}

JsonSocket::JsonSocket(HttpRequest request, std::shared_ptr<HttpResponseWriter> connection,
                       size_t message_bytes_max, Serve serve)
    : request_(std::move(request)),
      connection_(std::move(connection)),
      serve_(std::move(serve)),
      reader_(message_bytes_max) {
  request_.method = "POST";
  std::string().swap(request_.body);
  if (const std::string token(TokenOf(request_)); !token.empty()) {
    // Before one that the client may have sent as well: the first counts.
    request_.headers.emplace(request_.headers.begin(), "authorization", token);
  }
}

void JsonSocket::SetListener(std::shared_ptr<HttpResponseListener> listener) {
  call_ = std::move(listener);
}

void JsonSocket::SetHeldInput(const HeldInput& held) {
  held_by_call_ = held;
  HeldInput all = held;
  all.partial += reader_.held_bytes();
  connection_->SetHeldInput(all);
}

void JsonSocket::OnInput(std::string_view bytes) {
  reader_.Add(bytes);
  while (!ended_) {
    std::string content;
    switch (reader_.Next(&content)) {
      case WebSocketReader::Result::kNeedMore:
        return SetHeldInput(held_by_call_);
      case WebSocketReader::Result::kMessage:
        OnRequest(std::move(content));
        break;
      case WebSocketReader::Result::kPing:
        // Who does not read needs none.
        if (Writable()) connection_->Write(WebSocketFrame(WebSocketOpcode::kPong, content));
        break;
      case WebSocketReader::Result::kClose:
        return Close(WebSocketClose::kNormal);
      case WebSocketReader::Result::kError:
        return Close(reader_.error());
    }
  }
}

void JsonSocket::OnRequest(std::string text) {
  if (serve_ == nullptr) {
    if (call_ != nullptr) call_->OnInput(text);
    return;
  }
  request_.body = std::move(text);
  const Serve serve = std::exchange(serve_, nullptr);
  serve(std::move(request_), shared_from_this());
}

void JsonSocket::Respond(const HttpResponse& response) {
  std::string line = response.body;
  if (!line.ends_with('\n')) line += '\n';
  Write(line);
  End();
}

// An answer ends with its line, or with the call.
void JsonSocket::Write(std::string_view text) {
  if (ended_ || text.empty()) return;
  const bool is_last = text.ends_with('\n');
  if (is_last) text.remove_suffix(1);
  const bool continues = std::exchange(in_message_, !is_last);
  connection_->Write(WebSocketFrame(
      continues ? WebSocketOpcode::kContinuation : WebSocketOpcode::kText, text, is_last));
}

void JsonSocket::End() {
  if (in_message_) Write("\n");
  Close(WebSocketClose::kNormal);
}

void JsonSocket::Close(WebSocketClose why) {
  if (std::exchange(ended_, true)) return;
  connection_->Write(WebSocketCloseFrame(why));
  connection_->End();
}

void JsonSocket::OnWritable() {
  if (call_ != nullptr) call_->OnWritable();
}

void JsonSocket::OnClosed() {
  ended_ = true;
  serve_ = nullptr;
  reader_.Release();  // a service may keep the call, and with it this socket
  if (const auto call = std::exchange(call_, nullptr)) call->OnClosed();
}

}  // namespace conclave::server
