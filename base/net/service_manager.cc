#include "base/net/service_manager.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "fmt/format.h"

namespace conclave::server {
namespace {

// systemd sends back nothing, so that a start that gets on is told of well before it is too late.
constexpr Duration kExtendEvery = Seconds(10);
constexpr char kExtension[] = "EXTEND_TIMEOUT_USEC=30000000";  // 30 s
constexpr Duration kRetryAfter = Milliseconds(100);

std::string ValueOf(const std::map<std::string, std::string>& environment, const char* name) {
  const auto found = environment.find(name);
  return found == environment.end() ? "" : found->second;
}

int64_t NumberOf(const std::map<std::string, std::string>& environment, const char* name) {
  const std::string text = ValueOf(environment, name);
  int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// The kernel's form of a path, or with '@' in front of a name without a file; empty if it is
// neither.
std::string SocketAddressOf(const std::string& path) {
  sockaddr_un address = {};
  const bool good = (path.starts_with('/') || path.starts_with('@')) && path.size() > 1 &&
                    path.size() < sizeof(address.sun_path);
  if (!good) return "";
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  const bool has_file = path.starts_with('/');
  if (!has_file) address.sun_path[0] = '\0';
  const size_t size = offsetof(sockaddr_un, sun_path) + path.size() + (has_file ? 1 : 0);
  return std::string(reinterpret_cast<const char*>(&address), size);
}

}  // namespace

bool IsJournalStream(std::FILE* stream) {
  // The variable is inherited, so the stream may since have been redirected.
  const char* const journal = std::getenv("JOURNAL_STREAM");
  struct stat file = {};
  return journal != nullptr && ::fstat(::fileno(stream), &file) == 0 &&
         std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino) == journal;
}

ServiceManager::ServiceManager(const std::map<std::string, std::string>& environment,
                               Executor* lane, LogLine log)
    : lane_(lane), log_(std::move(log)) {
  const std::string path = ValueOf(environment, "NOTIFY_SOCKET");
  if (path.empty()) return;
  address_ = SocketAddressOf(path);
  socket_ = ScopedFd(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (address_.empty() || socket_.get() < 0) {
    log_(
        fmt::format("NOTIFY_SOCKET: expected the path of a socket or @name, not \"{}\": systemd "
                    "will not be notified, and may stop this service after TimeoutStartSec=",
                    path));
    address_.clear();
    return;
  }
  const int64_t process = NumberOf(environment, "WATCHDOG_PID");
  if (process != 0 && process != ::getpid()) return;
  // Four times in that time, so that one message that is late does no harm.
  constexpr int64_t kDay = 86'400'000'000;
  const int64_t microseconds = NumberOf(environment, "WATCHDOG_USEC");
  watch_interval_ = std::chrono::microseconds(std::min(microseconds, kDay)) / 4;
}

ServiceManager::~ServiceManager() {
  for (const TimerId timer : {start_timer_, watch_timer_, retry_timer_}) {
    if (timer != 0) lane_->CancelTimer(timer);
  }
}

void ServiceManager::Starting(std::function<bool()> at_work, bool ready_without_quorum) {
  ready_without_quorum_ = ready_without_quorum;
  at_work_ = std::move(at_work);
  if (address_.empty()) return;
  start_timer_ = lane_->RunAt(lane_->Now() + kExtendEvery, [this] { ExtendStart(); });
}

void ServiceManager::ExtendStart() {
  start_timer_ = 0;
  if (at_work_()) {
    Send(kExtension, /*must_arrive=*/false);
  } else if (ready_without_quorum_) {
    Send("STATUS=Waiting for a quorum", /*must_arrive=*/true);
    Ready();
    reported_waiting_ = true;
    return;
  }
  start_timer_ = lane_->RunAt(lane_->Now() + kExtendEvery, [this] { ExtendStart(); });
}

void ServiceManager::Ready() {
  if (reported_waiting_) return Send("STATUS=", /*must_arrive=*/true);
  lane_->CancelTimer(std::exchange(start_timer_, 0));
  Send("READY=1", /*must_arrive=*/true);
  if (watch_interval_ > Duration::zero()) Watch();
}

void ServiceManager::Watch() {
  Send("WATCHDOG=1", /*must_arrive=*/false);
  watch_timer_ = lane_->RunAt(lane_->Now() + watch_interval_, [this] { Watch(); });
}

void ServiceManager::Stopping() {
  lane_->CancelTimer(std::exchange(start_timer_, 0));
  Send("STOPPING=1", /*must_arrive=*/true);
}

void ServiceManager::Send(const std::string& message, bool must_arrive) {
  if (address_.empty()) return;
  // What waits goes first; of a datagram's lines, systemd takes each.
  if (unsent_.empty() && TrySend(message)) return;
  if (!must_arrive) return;
  unsent_ += (unsent_.empty() ? "" : "\n") + message;
  if (retry_timer_ == 0) Retry();
}

void ServiceManager::Retry() {
  retry_timer_ = 0;
  if (TrySend(unsent_)) {
    unsent_.clear();
    return;
  }
  retry_timer_ = lane_->RunAt(lane_->Now() + kRetryAfter, [this] { Retry(); });
}

// False if there is no room for it now: this lane waits for nobody.
bool ServiceManager::TrySend(const std::string& message) {
  const auto* address = reinterpret_cast<const sockaddr*>(address_.data());
  const ssize_t sent = ::sendto(socket_.get(), message.data(), message.size(), MSG_NOSIGNAL,
                                address, static_cast<socklen_t>(address_.size()));
  if (sent >= 0) return true;
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS || errno == EINTR) return false;
  log_(fmt::format("NOTIFY_SOCKET: cannot send {} to systemd: {}", message, std::strerror(errno)));
  return true;  // it will never be
}

}  // namespace conclave::server
