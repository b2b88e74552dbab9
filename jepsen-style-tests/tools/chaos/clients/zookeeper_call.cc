#include "jepsen-style-tests/tools/chaos/clients/zookeeper_call.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <charconv>
#include <deque>
#include <string>
#include <thread>
#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/checker/zookeeper/history.h"
#include "jepsen-style-tests/tools/chaos/clients/real_site.h"
#include "kvstore/tree/jute.h"

namespace conclave::chaos {
namespace {

constexpr size_t kLengthBytes = 4;
constexpr size_t kFrameBytesMax = 4 << 20;

// A thread of its own connects and reads, and posts the results to the lane.
class ZooKeeperCall final : public sim::OpenCall,
                            public std::enable_shared_from_this<ZooKeeperCall> {
 public:
  ZooKeeperCall(Executor* lane, sim::CallEvents events, RequestEvents requests)
      : lane_(lane),
        events_(std::move(events)),
        requests_(std::move(requests)),
        socket_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  ~ZooKeeperCall() override {
    if (socket_ >= 0) close(socket_);
  }

  void Start(const sockaddr_in& address) {
    std::thread([self = shared_from_this(), address] { self->ConnectAndRead(address); }).detach();
  }

  void Send(std::string message) override {
    if (over_) return;
    kv::tree::PutString(unsent_, message);
    sent_ns_.push_back(MonotonicNs());
    requests_.sent();
    Flush();
  }
  void Cancel() override {
    if (std::exchange(over_, true)) return;
    shutdown(socket_, SHUT_RDWR);
    for (const int64_t sent_ns : sent_ns_) {
      requests_.ended(checker::Outcome::kInfo, MonotonicNs() - sent_ns);
    }
  }
  void PauseReading() override { CHECK_MSG(false, "a ZooKeeper call cannot pause"); }
  void ResumeReading() override {}
  bool over() const override { return over_; }

 private:
  void ConnectAndRead(const sockaddr_in& address) {
    const std::shared_ptr<ZooKeeperCall> self = shared_from_this();
    const int on = 1;
    setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) {
      lane_->Post([self] { self->OnConnected(); });
      while (std::optional<std::string> frame = ReadFrame()) {
        lane_->Post([self, bytes = *std::move(frame)] { self->OnFrame(bytes); });
      }
    }
    lane_->Post([self] { self->OnEnd(); });
  }

  std::optional<std::string> ReadFrame() const {
    const std::optional<std::string> length = Read(kLengthBytes);
    if (!length) return std::nullopt;
    const auto bytes = static_cast<size_t>(kv::tree::JuteReader(*length).Int());
    return bytes == 0 || bytes > kFrameBytesMax ? std::nullopt : Read(bytes);
  }
  std::optional<std::string> Read(size_t size) const {
    std::string bytes(size, '\0');
    if (recv(socket_, bytes.data(), size, MSG_WAITALL) != std::ssize(bytes)) return std::nullopt;
    return bytes;
  }

  void OnConnected() {
    connected_ = true;
    // Cancel may have come before the connection existed.
    if (over_) shutdown(socket_, SHUT_RDWR);
    Flush();
  }

  // Clients have few requests in flight, so a full socket buffer counts as a broken connection.
  void Flush() {
    if (!connected_ || over_) return;
    const std::string bytes = std::exchange(unsent_, {});
    if (send(socket_, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL) !=
        std::ssize(bytes)) {
      shutdown(socket_, SHUT_RDWR);
    }
  }

  void OnFrame(std::string_view frame) {
    if (over_) return;
    if (kv::tree::JuteReader(frame).Int() != checker::zk::kNotificationXid && !sent_ns_.empty()) {
      requests_.ended(checker::Outcome::kOk, MonotonicNs() - sent_ns_.front());
      sent_ns_.pop_front();
    }
    events_.message(frame);
  }

  void OnEnd() {
    if (over_) return;
    Cancel();
    events_.end({.status = absl::UnavailableError("the connection has ended")});
  }

  Executor* const lane_;
  const sim::CallEvents events_;
  const RequestEvents requests_;
  const int socket_;  // if it is invalid, connecting fails
  std::string unsent_;
  std::deque<int64_t> sent_ns_;  // of the unanswered requests
  bool connected_ = false;
  bool over_ = false;
};

}  // namespace

std::optional<sockaddr_in> ParseZooKeeperEndpoint(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == text.npos) return std::nullopt;
  sockaddr_in address{};
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.begin() + colon + 1, text.end(), port);
  const std::string host(text.substr(0, colon));
  if (error != std::errc() || end != text.end() || port == 0 ||
      inet_pton(AF_INET, host.c_str(), &address.sin_addr) != 1) {
    return std::nullopt;
  }
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  return address;
}

std::shared_ptr<sim::OpenCall> BeginZooKeeperCall(const sockaddr_in& address, Executor* lane,
                                                  sim::CallEvents events, RequestEvents requests) {
  auto call = std::make_shared<ZooKeeperCall>(lane, std::move(events), std::move(requests));
  call->Start(address);
  return call;
}

}  // namespace conclave::chaos
