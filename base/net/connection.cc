#include "base/net/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/net/system_error.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

// Output sent is cut off the front of a full buffer when it is at least this much and at least
// half: each byte moves once at most.
constexpr size_t kCompactBytes = 64 << 10;
// An emptied buffer larger than this gives its memory back.
constexpr size_t kKeepCapacity = 512 << 10;
// A connection that sends less often keeps only a small buffer, because there may be thousands.
constexpr Duration kQuietAfter = Milliseconds(50);
constexpr size_t kQuietCapacity = 1 << 10;

}  // namespace

Connection::Connection(EventLoop* loop, ScopedFd fd, ConnectionHandler* handler,
                       ConnectionOptions options)
    : Connection(loop, std::make_unique<SocketStream>(std::move(fd)), handler, options) {}

Connection::Connection(EventLoop* loop, std::unique_ptr<ByteStream> stream,
                       ConnectionHandler* handler, ConnectionOptions options)
    : TurnEndListener(loop),
      loop_(loop),
      stream_(std::move(stream)),
      handler_(handler),
      options_(options) {
  const int on = 1;
  // Fails for Unix sockets, which have nothing to switch off.
  (void)setsockopt(stream_->fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  loop_->Watch(stream_->fd(), watch_readable_, watch_writable_, this);
}

Connection::~Connection() {
  if (destroyed_ != nullptr) *destroyed_ = true;
  CloseSocket();
}

[[gnu::flatten]] void Connection::Write(std::string_view bytes) {
  if (!AdmitOutput(bytes.size())) return;
  const bool full = output_.size() + bytes.size() > output_.capacity();
  if (sent_ >= kCompactBytes && sent_ >= output_.size() / 2 && full) {
    output_.erase(0, sent_);
    sent_ = 0;
  }
  // Doubling could end just above kKeepCapacity, and the buffer would be rebuilt for every burst.
  const size_t needed = output_.size() + bytes.size();
  if (needed > output_.capacity() && needed > kKeepCapacity / 4) {
    output_.reserve(std::max(needed, kKeepCapacity));
  }
  output_.append(bytes);
  OnQueued();
}

void Connection::WriteAndClear(std::string& bytes) {
  if (!output_.empty()) {
    Write(bytes);
  } else if (AdmitOutput(bytes.size())) {
    output_.swap(bytes);
    OnQueued();
  }
  bytes.clear();
}

void Connection::EndRecord() {
  if (!closing_ && queued_bytes() > 0) stream_->EndRecordAfter(queued_bytes());
}

bool Connection::AdmitOutput(size_t bytes) {
  if (closing_ || bytes == 0) return false;
  if (queued_bytes() + bytes <= options_.output_bytes_max) return true;
  overflowed_ = true;
  closing_ = true;
  ArmTurnEnd();
  return false;
}

void Connection::OnQueued() {
  if (!Writable()) above_high_mark_ = true;
  if (!blocked_) ArmTurnEnd();
}

void Connection::PauseReading() {
  reading_ = false;
  UpdateWatch();
}

void Connection::ResumeReading() {
  reading_ = true;
  UpdateWatch();
}

void Connection::SetWaitingForMemory(bool waits) {
  waits_for_memory_ = waits;
  UpdateWatch();
}

void Connection::Poll() {
  if (stream_ == nullptr || closing_ || destroyed_ != nullptr) return;
  if (WantsInput() && !ReadOnce()) return;
  if (stream_ != nullptr) Flush();
}

bool Connection::HasUnreadInput() const {
  int bytes = 0;
  return stream_ != nullptr && WantsInput() && ioctl(stream_->fd(), FIONREAD, &bytes) == 0 &&
         bytes > 0;
}

void Connection::KeepAlive() {
  if (stream_ == nullptr) return;
  const int on = 1;
  const int silence_seconds = 30;
  const int interval_seconds = 15;
  const int probes = 6;
  // Fails for Unix sockets, whose peer cannot vanish unnoticed.
  const auto set = [fd = stream_->fd()](int level, int option, const int& value) {
    (void)setsockopt(fd, level, option, &value, sizeof(value));
  };
  set(SOL_SOCKET, SO_KEEPALIVE, on);
  set(IPPROTO_TCP, TCP_KEEPIDLE, silence_seconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, interval_seconds);
  set(IPPROTO_TCP, TCP_KEEPCNT, probes);
}

void Connection::CloseAfterFlush(Duration limit) {
  if (std::exchange(closing_, true)) return;
  close_timer_ = loop_->RunAt(loop_->Now() + limit, [this] {
    close_timer_ = 0;
    Fail(absl::OkStatus());
  });
  UpdateWatch();
  if (!blocked_) ArmTurnEnd();
}

void Connection::OnReady(IoEvents events) {
  if (events.writable && !Flush()) return;
  if (stream_ == nullptr) return;
  const bool wants_input = WantsInput();
  if (wants_input && (events.readable || events.failed)) {
    ReadOnce();
  } else if (events.failed) {
    // Nobody reads, so nobody would notice, and epoll would report it for ever.
    int error = 0;
    socklen_t size = sizeof(error);
    (void)getsockopt(stream_->fd(), SOL_SOCKET, SO_ERROR, &error, &size);
    Fail(SystemError("connection lost", error != 0 ? error : ECONNRESET));
  }
}

void Connection::OnTurnEnd() {
  if (stream_ == nullptr) return;
  if (overflowed_) {
    Fail(absl::UnavailableError(
        fmt::format("the peer is not reading: {} bytes of output queued", queued_bytes())));
    return;
  }
  if (!blocked_) Flush();
}

size_t Connection::PortionToRead() const {
  size_t most = EventLoop::kReadBufferSize;
  if (read_limit_ != nullptr) most = std::min(most, read_limit_->load(std::memory_order_relaxed));
  return options_.read_portion != nullptr ? std::min((*options_.read_portion)(), most) : most;
}

bool Connection::ReadOnce() {
  char* const buffer = loop_->read_buffer();
  const ByteStream::Input got = stream_->Read(buffer, EventLoop::kReadBufferSize, PortionToRead());
  bytes_received_ += got.bytes;
  // While closing it only waits for the peer's end.
  if (got.bytes > 0 && !closing_ && !Notify([&] { handler_->OnBytes({buffer, got.bytes}); })) {
    return false;
  }
  if (stream_ == nullptr) return false;  // the handler's doing
  if (!got.failure.ok()) return Fail(got.failure);
  return !got.ended || EndInput();
}

bool Connection::EndInput() {
  input_ended_ = true;
  // A peer that has nothing more to say may still wait for the rest of our last words.
  bool stays = closing_ && queued_bytes() > 0;
  if (!closing_ && !Notify([&] { stays = handler_->OnInputEnd(); })) return false;
  if (!stays) return Fail(absl::OkStatus());
  UpdateWatch();
  return true;
}

bool Connection::Flush() {
  if (queued_bytes() > 0 || blocked_) {
    const ByteStream::Output put = stream_->Write({output_.data() + sent_, queued_bytes()});
    if (!put.failure.ok()) return Fail(put.failure);
    sent_ += put.taken;
    bytes_sent_ += put.taken;
    blocked_ = put.blocked;
  }
  if (!blocked_) {
    sent_ = 0;
    output_.clear();
    size_t kept = above_high_mark_ ? kKeepCapacity : options_.idle_output_capacity;
    if (loop_->Now() - std::exchange(emptied_, loop_->Now()) > kQuietAfter) kept = kQuietCapacity;
    if (output_.capacity() > kept) std::string().swap(output_);
    if (closing_ && input_ended_) return Fail(absl::OkStatus());
    if (closing_ && !std::exchange(output_shut_, true)) stream_->EndOutput();
  }
  UpdateWatch();
  if (above_high_mark_ && queued_bytes() <= options_.output_low_mark) {
    above_high_mark_ = false;
    if (!closing_) return Notify([&] { handler_->OnDrained(); });
  }
  return true;
}

bool Connection::Fail(const absl::Status& why) {
  closing_ = true;
  CloseSocket();
  return Notify([&] { handler_->OnClosed(why); });
}

// GCC cannot see that the pointer is left set only in a connection that no longer exists.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wdangling-pointer"
#endif
template <typename Callback>
bool Connection::Notify(Callback callback) {
  bool destroyed = false;
  destroyed_ = &destroyed;
  callback();
  if (destroyed) return false;
  destroyed_ = nullptr;
  return true;
}
#pragma GCC diagnostic pop

void Connection::UpdateWatch() {
  if (stream_ == nullptr) return;
  const bool readable = WantsInput();
  if (readable == watch_readable_ && blocked_ == watch_writable_) return;
  watch_readable_ = readable;
  watch_writable_ = blocked_;
  loop_->ChangeWatch(stream_->fd(), readable, blocked_);
}

void Connection::CloseSocket() {
  if (close_timer_ != 0) loop_->CancelTimer(std::exchange(close_timer_, 0));
  if (stream_ == nullptr) return;
  loop_->Unwatch(stream_->fd());
  stream_.reset();
}

}  // namespace conclave::server
