#include "server/http2/server_connection.h"

#include <utility>

#include "server/http2/http1.h"
#include "server/http2/protocol_sniffer.h"
#include "server/http2/server.h"
#include "server/http2/session.h"

namespace conclave::server {

namespace {

// At a member that may not serve clients yet.
constexpr Duration kNextLook = Milliseconds(20);

ConnectionOptions OptionsOf(const ServerContext& context) {
  ConnectionOptions options;
  // HTTP/2 heeds Writable(); an HTTP/1 response is written whole, and one may be as large as all of
  // a connection's may.
  options.output_bytes_max = context.http2.connection_output_bytes_max;
  options.idle_output_capacity = 128 << 10;
  options.read_portion = context.read_portion;
  return options;
}

}  // namespace

ServerConnection::ServerConnection(Http2Server* server, const ServerContext* context,
                                   ClientSocket socket)
    : server_(server),
      context_(context),
      slot_(std::move(socket.slot)),
      offered_http1_(socket.stream->offered_http1()),
      connection_(context->loop, std::move(socket.stream), this, OptionsOf(*context)) {
  connection_.KeepAlive();
  if (context_->request_memory != nullptr) {
    connection_.SetReadLimit(context_->request_memory->read_limit());
  }
  const Instant limit = context_->loop->Now() + context_->http2.first_byte_timeout;
  first_byte_timer_ = context_->loop->RunAt(limit, [this] {
    first_byte_timer_ = 0;
    Close();
  });
}

ServerConnection::~ServerConnection() {
  if (first_byte_timer_ != 0) context_->loop->CancelTimer(first_byte_timer_);
  if (context_->observer != nullptr) {
    context_->observer->OnConnectionClosed(connection_.bytes_received(), connection_.bytes_sent());
  }
}

void ServerConnection::Drain() {
  if (protocol_ != nullptr) return protocol_->Drain();
  Close();
}

void ServerConnection::AskToReconnect() {
  if (protocol_ != nullptr) protocol_->AskToReconnect();
}

bool ServerConnection::RenewsLeases() const {
  return protocol_ != nullptr && protocol_->RenewsLeases();
}

void ServerConnection::OnBytes(std::string_view bytes) {
  if (protocol_ != nullptr) return protocol_->OnBytes(bytes);
  first_bytes_.append(bytes);
  if (context_->other_protocol) return Start(context_->other_protocol(&connection_));
  switch (SniffProtocol(first_bytes_)) {
    case Protocol::kUndecided:
      return;
    case Protocol::kHttp2:
      if (!server_->ServesHttp2()) return Close();
      // A client that also offered HTTP/1.1 may be a health probe, which must not wait.
      if (server_->rejects_grpc_ && !offered_http1_) return Close();
      if (context_->may_serve != nullptr && !*context_->may_serve && !offered_http1_) {
        return StartLater();
      }
      return Start(std::make_unique<Session>(context_, &connection_));
    case Protocol::kHttp1:
      return Start(std::make_unique<Http1Session>(context_, &connection_));
    case Protocol::kUnknown:
      return Close();
  }
}

void ServerConnection::OnDrained() {
  if (protocol_ != nullptr) protocol_->OnDrained();
}

bool ServerConnection::OnInputEnd() { return protocol_ != nullptr && protocol_->OnInputEnd(); }

void ServerConnection::OnClosed(const absl::Status&) { server_->Remove(this); }

void ServerConnection::Start(std::unique_ptr<ProtocolHandler> protocol) {
  context_->loop->CancelTimer(std::exchange(first_byte_timer_, 0));
  protocol_ = std::move(protocol);
  protocol_->OnBytes(std::exchange(first_bytes_, {}));
}

// Without an answer to its preface a client counts the connection as one that is still being made.
void ServerConnection::StartLater() {
  connection_.PauseReading();
  context_->loop->CancelTimer(first_byte_timer_);
  first_byte_timer_ = context_->loop->RunAt(context_->loop->Now() + kNextLook, [this] {
    first_byte_timer_ = 0;
    connection_.ResumeReading();
    OnBytes({});
  });
}

void ServerConnection::Close() { connection_.CloseAfterFlush(context_->http2.close_flush_limit); }

}  // namespace conclave::server
