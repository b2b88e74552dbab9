#include "jepsen-style-tests/tools/bench/load/connection_loop.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"

namespace conclave::client {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr std::size_t kReadBytes = 256 << 10;
constexpr std::size_t kWriteBytes = 256 << 10;
constexpr std::chrono::milliseconds kReconnectAfter{50};

// A connecting, non-blocking socket; -1 with errno.
int ConnectTo(const sockaddr* address, socklen_t size) {
  const int socket = ::socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (socket < 0) return -1;
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (connect(socket, address, size) == 0 || errno == EINPROGRESS) return socket;
  const int error = errno;
  close(socket);
  return errno = error, -1;
}

int ConnectTo(const core::Endpoint& endpoint) {
  if (!endpoint.path.empty()) {
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    if (endpoint.path.size() >= sizeof address.sun_path) return errno = ENAMETOOLONG, -1;
    endpoint.path.copy(address.sun_path, endpoint.path.size());
    return ConnectTo(reinterpret_cast<const sockaddr*>(&address), sizeof address);
  }
  if (endpoint.host.empty()) return errno = EINVAL, -1;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &found) !=
      0) {
    return errno = EADDRNOTAVAIL, -1;
  }
  const int socket = ConnectTo(found->ai_addr, found->ai_addrlen);
  freeaddrinfo(found);
  return socket;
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

LoadConnection::LoadConnection(std::string endpoint, std::shared_ptr<ssl_ctx_st> tls)
    : endpoint_(std::move(endpoint)),
      address_(core::ParseEndpoint(core::ApplyTlsDefault(endpoint_, tls != nullptr))
                   .value_or(core::Endpoint())),
      tls_(address_.tls ? std::move(tls) : nullptr) {
  CHECK_MSG(tls_ != nullptr || !address_.tls, "an https endpoint needs a TLS context");
}

LoadConnection::~LoadConnection() {
  if (socket_ >= 0) close(socket_);
}

void LoadConnection::Connect(int epoll, std::uint32_t number) {
  connect_at_ = SteadyClock::now() + kReconnectAfter;
  epoll_ = epoll;
  number_ = number;
  socket_ = ConnectTo(address_);
  if (socket_ < 0) return;
  bytes_.emplace(socket_, tls_, address_.host);
  state_ = State::kConnecting;
  watches_writable_ = true;
  epoll_event event{.events = EPOLLIN | EPOLLOUT, .data = {.u32 = number_}};
  CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, socket_, &event) == 0);
  OnConnecting();
}

void LoadConnection::OnReady(std::uint32_t events) {
  if (state_ == State::kConnecting) {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return Drop(absl::UnavailableError(std::strerror(error)));
    if ((events & EPOLLOUT) != 0) state_ = State::kUp;
  }
  if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0 && !Read()) DropAsLost();
}

bool LoadConnection::Read() {
  static thread_local std::string buffer(kReadBytes, '\0');
  for (;;) {
    const ssize_t got = bytes_->Receive(buffer.data(), buffer.size());
    if (got < 0) return errno == EAGAIN || errno == EINTR;
    if (got == 0) return false;
    const auto size = static_cast<std::size_t>(got);
    if (!Receive({buffer.data(), size})) return false;
    if (size < buffer.size() && !bytes_->secure()) return true;
  }
}

bool LoadConnection::Write() {
  if (state_ != State::kUp) return true;
  for (;;) {
    // Only an empty buffer is refilled. Otherwise it would grow for as long as the socket is full.
    if (unsent_.empty()) Fill(&unsent_, kWriteBytes);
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

void LoadConnection::WatchWritable(bool on) {
  if (watches_writable_ == on) return;
  watches_writable_ = on;
  epoll_event event{.events = EPOLLIN | (on ? std::uint32_t{EPOLLOUT} : 0U),
                    .data = {.u32 = number_}};
  CHECK(epoll_ctl(epoll_, EPOLL_CTL_MOD, socket_, &event) == 0);
}

void LoadConnection::Drop(const absl::Status& why) {
  state_ = State::kDown;
  bytes_.reset();
  close(std::exchange(socket_, -1));
  unsent_.clear();
  unsent_from_ = 0;
  connect_at_ = SteadyClock::now() + kReconnectAfter;
  OnLost(why);
}

void LoadConnection::DropAsLost() { Drop(absl::UnavailableError(bytes_->DescribeLoss())); }

ConnectionLoop::ConnectionLoop() : epoll_(epoll_create1(EPOLL_CLOEXEC)) { CHECK(epoll_ >= 0); }

ConnectionLoop::~ConnectionLoop() { close(epoll_); }

void ConnectionLoop::Add(std::unique_ptr<LoadConnection> connection) {
  connection->Connect(epoll_, static_cast<std::uint32_t>(connections_.size()));
  connections_.push_back(std::move(connection));
}

LoadConnection::Instant ConnectionLoop::Prepare() {
  auto due = SteadyClock::time_point::max();
  std::uint32_t number = 0;
  for (const auto& each : connections_) {
    LoadConnection& connection = *each;
    const auto is_down = [&] { return connection.state_ == LoadConnection::State::kDown; };
    if (is_down() && SteadyClock::now() >= connection.connect_at_) {
      connection.Connect(epoll_, number);
    }
    if (!connection.Write()) connection.DropAsLost();
    due = std::min(due, connection.AfterWrites());
    if (is_down()) due = std::min(due, connection.connect_at_);
    ++number;
  }
  return due;
}

void ConnectionLoop::Turn(std::chrono::nanoseconds wait) {
  const SteadyClock::time_point now = SteadyClock::now();
  const SteadyClock::time_point due = Prepare();
  if (due != SteadyClock::time_point::max()) {
    wait = due <= now ? std::chrono::nanoseconds(0) : std::min(wait, due - now);
  }
  epoll_event events[64];
  const int ready = WaitForEvents(epoll_, events, std::size(events), wait);
  for (int i = 0; i < ready; ++i) {
    LoadConnection& connection = *connections_[events[i].data.u32];
    if (connection.state_ != LoadConnection::State::kDown) connection.OnReady(events[i].events);
  }
}

}  // namespace conclave::client
