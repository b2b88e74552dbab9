#include "server/zookeeper/socket_session.h"

#include <algorithm>
#include <utility>

#include "kvstore/tree/jute.h"
#include "server/http2/connection_peer.h"

namespace conclave::server::zookeeper {
namespace {

constexpr size_t kLengthBytes = 4;
// A client that has no session yet cannot make the member hold a large frame, or hold one for long.
constexpr size_t kHandshakeBytesMax = 1024;
constexpr Duration kHandshakeTimeout = Seconds(10);
constexpr Duration kFlushTimeout = Seconds(5);

uint32_t LengthOf(std::string_view frame) {
  return static_cast<uint32_t>(kv::tree::JuteReader(frame).Int());
}

// The service may keep the call after the socket is gone.
class SocketCall final : public Call {
 public:
  explicit SocketCall(server::Connection* socket) : socket_(socket), peer_(PeerOf(*socket)) {}

  StreamHandler* handler() const { return handler_.get(); }
  void OnSocketGone() {
    socket_ = nullptr;
    if (handler_ != nullptr) std::exchange(handler_, nullptr)->OnClosed();
  }

  const CallPeer& peer() const override { return *peer_; }
  std::optional<std::string_view> Metadata(std::string_view) const override { return std::nullopt; }
  Instant deadline() const override { return kNever; }
  bool open() const override { return socket_ != nullptr && !socket_->closing(); }
  void Send(const google::protobuf::MessageLite& message) override {
    SendBytes(message.SerializeAsString());
  }
  void SendBytes(std::string_view frame) override {
    BeginMessage(frame.size());
    if (open()) socket_->Write(frame);
  }
  void BeginMessage(size_t bytes) override {
    std::string length;
    kv::tree::PutCount(length, bytes);
    SendPart(std::move(length));
  }
  void SendPart(std::string part) override {
    if (open()) socket_->Write(part);
  }
  void Finish(const absl::Status&) override {
    if (open()) socket_->CloseAfterFlush(kFlushTimeout);
  }
  void Abandon() override {
    if (open()) socket_->CloseAfterFlush(Duration::zero());
  }
  size_t queued_bytes() const override { return open() ? socket_->queued_bytes() : 0; }
  bool Writable() const override { return open() && socket_->Writable(); }
  void PauseReading() override {
    if (open()) socket_->PauseReading();
  }
  void ResumeReading() override {
    if (open()) socket_->ResumeReading();
  }
  void SetHandler(std::unique_ptr<StreamHandler> handler) override {
    handler_ = std::move(handler);
  }

 private:
  server::Connection* socket_;
  const std::shared_ptr<const CallPeer> peer_;
  std::unique_ptr<StreamHandler> handler_;
};

class SocketSession final : public ProtocolHandler {
 public:
  SocketSession(const SocketContext* context, server::Connection* socket)
      : context_(*context), socket_(*socket), call_(std::make_shared<SocketCall>(socket)) {
    socket_.KeepAlive();
    handshake_timer_ = socket_.loop()->RunAt(socket_.loop()->Now() + kHandshakeTimeout,
                                             [this] { call_->Abandon(); });
  }
  ~SocketSession() override {
    socket_.loop()->CancelTimer(handshake_timer_);
    call_->OnSocketGone();
  }

  void OnBytes(std::string_view bytes) override {
    while (!partial_.empty() && !bytes.empty() && call_->open()) {
      const size_t wanted =
          kLengthBytes + (partial_.size() < kLengthBytes ? 0 : LengthOf(partial_));
      const size_t taken = std::min(wanted - partial_.size(), bytes.size());
      partial_ += bytes.substr(0, taken);
      bytes.remove_prefix(taken);
      if (TakeFrame(partial_) != 0) std::string().swap(partial_);
    }
    while (const size_t taken = TakeFrame(bytes)) bytes.remove_prefix(taken);
    if (call_->open()) partial_ += bytes;
  }

  void OnDrained() override {
    if (call_->handler() != nullptr) call_->handler()->OnWritable();
  }

  // A client of `nc` ends its output right after a four-letter command.
  bool OnInputEnd() override { return !call_->open(); }

  void Drain() override { End(); }

 private:
  // Handles the frame at the front of `bytes` and returns its size, or 0 if there is none yet.
  size_t TakeFrame(std::string_view bytes) {
    if (bytes.size() < kLengthBytes || !call_->open()) return 0;
    const uint32_t length = LengthOf(bytes);
    const bool started = call_->handler() != nullptr;
    if (length > (started ? context_.frame_bytes_max : kHandshakeBytesMax)) {
      if (started) {
        context_.too_large(call_->peer(), length);
      } else if (auto answer = context_.answer_word(bytes.substr(0, kLengthBytes), call_->peer())) {
        socket_.Write(*answer);
      }
      End();
      return 0;
    }
    if (bytes.size() < kLengthBytes + length) return 0;
    if (!started) {
      socket_.loop()->CancelTimer(handshake_timer_);
      context_.connect->on_start(call_);
    }
    call_->handler()->OnMessage(bytes.substr(kLengthBytes, length));
    return kLengthBytes + length;
  }

  void End() { call_->Finish(absl::OkStatus()); }

  const SocketContext& context_;
  server::Connection& socket_;
  const std::shared_ptr<SocketCall> call_;
  TimerId handshake_timer_ = 0;
  std::string partial_;  // the beginning of a frame
};

}  // namespace

std::unique_ptr<ProtocolHandler> NewSocketSession(const SocketContext* context,
                                                  server::Connection* socket) {
  return std::make_unique<SocketSession>(context, socket);
}

}  // namespace conclave::server::zookeeper
