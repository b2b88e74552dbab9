#include "server/zookeeper/socket_session.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/tree/jute.h"
#include "server/http2/connection_peer.h"
#include "server/zookeeper/connection.h"

namespace conclave::server::zookeeper {
namespace {

constexpr size_t kLengthBytes = 4;
// A client that has no session yet cannot make the member hold a large frame, or hold one for long.
constexpr size_t kHandshakeBytesMax = 1024;
// It also limits the wait for each part of the answer to a four-letter command.
constexpr Duration kHandshakeTimeout = Seconds(10);
constexpr Duration kFlushTimeout = Seconds(5);
// A shorter answer leaves in one write, because kazoo and many monitoring scripts read only once.
constexpr size_t kWholeAnswerBytes = 64 << 10;

uint32_t LengthOf(std::string_view frame) {
  return static_cast<uint32_t>(kv::tree::JuteReader(frame).Int());
}

std::string PortOf(const server::Connection& socket) {
  const std::optional<SocketAddress> address = socket.remote_address();
  return std::to_string(address ? address->port() : 0);
}

// The service may keep the call after the socket is gone.
class SocketCall final : public Call {
 public:
  explicit SocketCall(server::Connection* socket)
      : socket_(socket), peer_(PeerOf(*socket)), port_(PortOf(*socket)) {}

  StreamHandler* handler() const { return handler_.get(); }
  void OnSocketGone() {
    socket_ = nullptr;
    if (handler_ != nullptr) std::exchange(handler_, nullptr)->OnClosed();
  }

  const CallPeer& peer() const override { return *peer_; }
  std::optional<std::string_view> Metadata(std::string_view name) const override {
    return name == kClientPortKey ? std::optional<std::string_view>(port_) : std::nullopt;
  }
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
    // kazoo waits for the socket after each frame, so it would not see the rest of a TLS record.
    if (open()) socket_->EndRecord();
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
  const std::string port_;
  std::unique_ptr<StreamHandler> handler_;
};

class SocketSession final : public ProtocolHandler {
 public:
  SocketSession(const SocketContext* context, server::Connection* socket)
      : context_(*context), socket_(*socket), call_(std::make_shared<SocketCall>(socket)) {
    RestartTimer();
  }
  ~SocketSession() override {
    socket_.loop()->CancelTimer(handshake_timer_);
    call_->OnSocketGone();
  }

  void OnBytes(std::string_view bytes) override {
    while (!partial_.empty() && !bytes.empty() && TakesInput()) {
      const size_t wanted =
          kLengthBytes + (partial_.size() < kLengthBytes ? 0 : LengthOf(partial_));
      const size_t taken = std::min(wanted - partial_.size(), bytes.size());
      partial_ += bytes.substr(0, taken);
      bytes.remove_prefix(taken);
      if (TakeFrame(partial_) != 0) std::string().swap(partial_);
    }
    while (const size_t taken = TakeFrame(bytes)) bytes.remove_prefix(taken);
    if (TakesInput()) partial_ += bytes;
  }

  void OnDrained() override {
    if (call_->handler() != nullptr) call_->handler()->OnWritable();
    ContinueAnswer();
  }

  // A client of `nc` ends its output right after a four-letter command.
  bool OnInputEnd() override { return !TakesInput(); }

  void Drain() override { End(); }

 private:
  bool TakesInput() const { return call_->open() && answer_.empty(); }

  void RestartTimer() {
    socket_.loop()->CancelTimer(handshake_timer_);
    handshake_timer_ = socket_.loop()->RunAt(socket_.loop()->Now() + kHandshakeTimeout,
                                             [this] { call_->Abandon(); });
  }

  // Handles the frame at the front of `bytes` and returns its size, or 0 if there is none yet.
  size_t TakeFrame(std::string_view bytes) {
    if (bytes.size() < kLengthBytes || !TakesInput()) return 0;
    const uint32_t length = LengthOf(bytes);
    const bool started = call_->handler() != nullptr;
    if (length > (started ? context_.frame_bytes_max : kHandshakeBytesMax)) {
      if (started) {
        context_.too_large(call_->peer(), length);
      } else {
        answer_ = context_.answer_word(bytes.substr(0, kLengthBytes), call_->peer());
      }
      answer_.empty() ? End() : ContinueAnswer();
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

  // Each part is handled in a task of its own, so that other clients get a turn in between.
  void ContinueAnswer() {
    if (answer_.empty() || !call_->Writable() || std::exchange(awaits_part_, true)) return;
    answer_.front()([this, call = call_](AnswerPart part) {
      if (!call->open()) return;  // this object may be gone
      socket_.loop()->Post([this, call, part = std::move(part)] {
        if (call->open()) OnPart(part);
      });
    });
  }

  void OnPart(const AnswerPart& part) {
    awaits_part_ = false;
    unsent_ += part.text;
    if (part.is_last) answer_.pop_front();
    if (answer_.empty() || unsent_.size() >= kWholeAnswerBytes) socket_.WriteAndClear(unsent_);
    RestartTimer();
    answer_.empty() ? End() : ContinueAnswer();
  }

  void End() { call_->Finish(absl::OkStatus()); }

  const SocketContext& context_;
  server::Connection& socket_;
  const std::shared_ptr<SocketCall> call_;
  TimerId handshake_timer_ = 0;
  std::string partial_;  // the beginning of a frame
  WordAnswer answer_;    // the sections that are not complete yet
  std::string unsent_;   // of the answer
  bool awaits_part_ = false;
};

}  // namespace

std::unique_ptr<ProtocolHandler> NewSocketSession(const SocketContext* context,
                                                  server::Connection* socket) {
  return std::make_unique<SocketSession>(context, socket);
}

}  // namespace conclave::server::zookeeper
