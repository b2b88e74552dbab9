#include "jepsen-style-tests/tools/bench/load/http2_client.h"

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <utility>

#include "raft/base/check.h"

namespace conclave::client {

using SteadyClock = std::chrono::steady_clock;

namespace {

constexpr std::size_t kFrameHeader = 5;  // a compression flag and a size (gRPC over HTTP2)
constexpr std::size_t kMessageMax = 256 << 20;
constexpr std::size_t kReadBytes = 256 << 10;
constexpr std::size_t kWriteBytes = 256 << 10;
constexpr std::chrono::milliseconds kReconnectAfter{50};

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

// A connecting, non-blocking socket; -1 with errno.
int ConnectTo(const std::string& endpoint) {
  const std::size_t colon = endpoint.rfind(':');
  if (colon == std::string::npos) return errno = EINVAL, -1;
  std::string host = endpoint.substr(0, colon);
  if (host.size() > 1 && host.front() == '[') host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), endpoint.c_str() + colon + 1, &hints, &found) != 0) {
    return errno = EADDRNOTAVAIL, -1;
  }
  const int socket = ::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  int outcome = socket;
  if (socket >= 0) {
    const int on = 1;
    setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(socket, found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS) {
      const int error = errno;
      close(socket);
      errno = error;
      outcome = -1;
    }
  }
  freeaddrinfo(found);
  return outcome;
}

// As epoll_wait, to the nanosecond. epoll_pwait2, which could do it in one call, is of Linux 5.11.
int WaitForEvents(int epoll, epoll_event* events, int count, std::chrono::nanoseconds wait) {
  if (wait > std::chrono::nanoseconds(0)) {
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(wait);
    const timespec limit{.tv_sec = seconds.count(), .tv_nsec = (wait - seconds).count()};
    pollfd ready{.fd = epoll, .events = POLLIN, .revents = 0};
    if (ppoll(&ready, 1, &limit, nullptr) == 0) return 0;
  }
  return epoll_wait(epoll, events, count, 0);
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
    : endpoint_(std::move(endpoint)), tls_(std::move(tls)), token_(std::move(token)) {}

Http2Connection::~Http2Connection() {
  if (socket_ >= 0) close(socket_);
}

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
  if (state_ == State::kDown || !session_->accepts_calls()) {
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
    call->OnEnd(absl::UnavailableError("not connected to " + endpoint_));
  }
}

void Http2Connection::Connect(int epoll, std::uint32_t number) {
  connect_at_ = SteadyClock::now() + kReconnectAfter;
  epoll_ = epoll;
  number_ = number;
  socket_ = ConnectTo(endpoint_);
  if (socket_ < 0) return;
  bytes_.emplace(socket_, tls_, endpoint_.substr(0, endpoint_.rfind(':')));
  state_ = State::kConnecting;
  watches_writable_ = true;
  epoll_event event{.events = EPOLLIN | EPOLLOUT, .data = {.u32 = number_}};
  CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, socket_, &event) == 0);
  session_ = std::make_unique<Http2Session>(
      endpoint_, token_,
      [this](Http2Call* call, const absl::Status& status) { End(call, status); });
}

void Http2Connection::OnReady(std::uint32_t events) {
  if (state_ == State::kConnecting) {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return Drop(absl::UnavailableError(std::strerror(error)));
    if ((events & EPOLLOUT) != 0) state_ = State::kUp;
  }
  if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0 && !Read()) {
    Drop(absl::UnavailableError(bytes_->DescribeLoss()));
  }
}

bool Http2Connection::Read() {
  static thread_local std::string buffer(kReadBytes, '\0');
  for (;;) {
    const ssize_t got = bytes_->Receive(buffer.data(), buffer.size());
    if (got < 0) return errno == EAGAIN || errno == EINTR;
    if (got == 0) return false;
    const auto size = static_cast<std::size_t>(got);
    if (!session_->Receive({buffer.data(), size})) return false;
    if (size < buffer.size() && !bytes_->secure()) return true;
  }
}

bool Http2Connection::Write() {
  if (state_ != State::kUp) return true;
  for (;;) {
    // Only an empty buffer is refilled. Otherwise it would grow for as long as the socket is full.
    if (unsent_.empty()) session_->Fill(&unsent_, kWriteBytes);
    if (unsent_.empty()) return WatchWritable(false), true;
    const ssize_t sent = bytes_->Send(std::string_view(unsent_).substr(unsent_from_));
    if (sent < 0) {
      if (errno != EAGAIN && errno != EINTR) return false;
      return WatchWritable(true), true;
    }
    unsent_from_ += static_cast<std::size_t>(sent);
    if (unsent_from_ == unsent_.size()) {
      unsent_.clear();
      unsent_from_ = 0;
    }
  }
}

bool Http2Connection::IsUsedUp() const {
  return state_ == State::kUp && calls_.empty() && !session_->accepts_calls();
}

void Http2Connection::WatchWritable(bool on) {
  if (watches_writable_ == on) return;
  watches_writable_ = on;
  epoll_event event{.events = EPOLLIN | (on ? std::uint32_t{EPOLLOUT} : 0U),
                    .data = {.u32 = number_}};
  CHECK(epoll_ctl(epoll_, EPOLL_CTL_MOD, socket_, &event) == 0);
}

void Http2Connection::Drop(const absl::Status& why) {
  state_ = State::kDown;
  session_.reset();
  bytes_.reset();
  close(std::exchange(socket_, -1));
  unsent_.clear();
  unsent_from_ = 0;
  connect_at_ = SteadyClock::now() + kReconnectAfter;
  while (!calls_.empty()) End(calls_.back(), why);
}

Http2Loop::Http2Loop(const std::vector<std::string>& endpoints, std::size_t connections,
                     const LoadTls& tls, const std::string& token)
    : epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  CHECK(epoll_ >= 0 && !endpoints.empty());
  const std::shared_ptr<ssl_ctx_st> context = MakeLoadTls(tls);
  for (std::size_t i = 0; i < std::max<std::size_t>(connections, 1); ++i) {
    connections_.push_back(
        std::make_unique<Http2Connection>(endpoints[i % endpoints.size()], context, token));
  }
  Prepare();
}

Http2Loop::~Http2Loop() { close(epoll_); }

SteadyClock::time_point Http2Loop::Prepare() {
  auto due = SteadyClock::time_point::max();
  std::uint32_t number = 0;
  for (const auto& each : connections_) {
    Http2Connection& connection = *each;
    if (connection.state_ == Http2Connection::State::kDown) {
      if (SteadyClock::now() >= connection.connect_at_) connection.Connect(epoll_, number);
      if (connection.state_ == Http2Connection::State::kDown) {
        due = std::min(due, connection.connect_at_);
      }
    }
    if (!connection.Write() || connection.IsUsedUp()) {
      connection.Drop(absl::UnavailableError(connection.bytes_->DescribeLoss()));
    }
    connection.EndRefused();
    if (!connection.refused_.empty()) due = SteadyClock::time_point::min();
    ++number;
  }
  return due;
}

void Http2Loop::Turn(std::chrono::nanoseconds wait) {
  const SteadyClock::time_point now = SteadyClock::now();
  const SteadyClock::time_point due = Prepare();
  if (due != SteadyClock::time_point::max()) {
    wait = due <= now ? std::chrono::nanoseconds(0) : std::min(wait, due - now);
  }
  epoll_event events[64];
  const int ready = WaitForEvents(epoll_, events, std::size(events), wait);
  for (int i = 0; i < ready; ++i) {
    Http2Connection& connection = *connections_[events[i].data.u32];
    if (connection.state_ != Http2Connection::State::kDown) connection.OnReady(events[i].events);
  }
}

}  // namespace conclave::client
