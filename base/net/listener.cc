#include "base/net/listener.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/net/system_error.h"
#include "base/net/this_host.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

// The kernel lowers this to net.core.somaxconn. A client that finds the queue full loses a second.
constexpr int kBacklog = 65535;
// Accepted between two looks at the other sockets.
constexpr int kAcceptBatch = 64;
// How long to leave connections in the backlog when there is no room for them.
constexpr Duration kNoRoomPause = Milliseconds(100);

// A socket file outlives its process; binding needs the path free. Anything that is not a socket is
// left alone, and bind says so.
void RemoveStaleSocket(const std::string& path) {
  struct stat found {};
  if (::lstat(path.c_str(), &found) == 0 && S_ISSOCK(found.st_mode)) ::unlink(path.c_str());
}

bool IsExhausted(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Listener>> Listener::Listen(EventLoop* loop,
                                                           const SocketAddress& address,
                                                           Accepted accepted, AcceptRules rules) {
  // [::] includes IPv4, so one setting fits every machine.
  if (address.ip() == "::" && !HasIpv6Sockets()) {
    return Listen(loop, SocketAddress::FromIp("0.0.0.0", address.port()).value(),
                  std::move(accepted), std::move(rules));
  }
  const std::string what = fmt::format("listen on {}", address.ToString());
  ScopedFd fd(::socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return SystemError(what, errno);
  const int on = 1;
  if (address.family() == AF_UNIX) {
    RemoveStaleSocket(address.unix_path());
  } else if (::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0) {
    return SystemError(what, errno);
  } else if (rules.reuse_port &&
             ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on)) != 0) {
    return SystemError(what, errno);
  }
  if (::bind(fd.get(), address.kernel(), static_cast<socklen_t>(address.kernel_size())) != 0) {
    return SystemError(what, errno);
  }
  if (::listen(fd.get(), kBacklog) != 0) return SystemError(what, errno);
  sockaddr_storage bound{};
  socklen_t size = sizeof(bound);
  if (::getsockname(fd.get(), reinterpret_cast<sockaddr*>(&bound), &size) != 0) {
    return SystemError(what, errno);
  }
  return std::unique_ptr<Listener>(new Listener(loop, std::move(fd),
                                                SocketAddress::FromKernel(bound, size),
                                                std::move(accepted), std::move(rules)));
}

Listener::Listener(EventLoop* loop, ScopedFd fd, SocketAddress address, Accepted accepted,
                   AcceptRules rules)
    : loop_(loop),
      fd_(std::move(fd)),
      address_(std::move(address)),
      accepted_(std::move(accepted)),
      rules_(std::move(rules)) {
  loop_->Watch(fd_.get(), true, false, this);
}

Listener::~Listener() {
  if (resume_timer_ != 0) loop_->CancelTimer(resume_timer_);
  loop_->Unwatch(fd_.get());
  const std::string path = address_.unix_path();
  if (!path.empty()) ::unlink(path.c_str());
}

void Listener::OnReady(IoEvents) {
  for (int i = 0; i < kAcceptBatch; ++i) {
    if (!rules_.has_room()) return Pause();
    ScopedFd fd(::accept4(fd_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (fd.valid()) {
      accepted_(std::move(fd));
      continue;
    }
    if (errno == EAGAIN) return;
    if (IsExhausted(errno)) {
      rules_.exhausted(SystemError(fmt::format("accept on {}", address_.ToString()), errno));
      return Pause();
    }
    // What is left are connections that died in the backlog (ECONNABORTED and the like): the next
    // one may be well.
  }
}

void Listener::Pause() {
  loop_->ChangeWatch(fd_.get(), false, false);
  resume_timer_ = loop_->RunAt(loop_->Now() + kNoRoomPause, [this] {
    resume_timer_ = 0;
    loop_->ChangeWatch(fd_.get(), true, false);
  });
}

}  // namespace conclave::server
