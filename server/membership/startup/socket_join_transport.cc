#include "server/membership/startup/socket_join_transport.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/net/address.h"
#include "fmt/format.h"
#include "raft/transport/network_wait.h"

namespace conclave::server {
namespace {

// Covers connecting, both handshakes and the response.
constexpr Duration kExchangeTimeout = Seconds(4);
// Any client can request a diagnosis, and each exchange takes a thread and a socket.
constexpr size_t kVitalsExchangesMax = 64;

// Returns a URL for each node behind `url`. A name with one address is kept, so that the node's
// certificate can be verified against it. Blocks.
absl::StatusOr<std::vector<std::string>> NodesAt(const std::string& url, bool ipv6) {
  const absl::StatusOr<SocketUrl> parsed = ParseSocketUrl(url);
  if (!parsed.ok()) return parsed.status();
  absl::StatusOr<std::vector<SocketAddress>> addresses = Resolve(*parsed);
  if (!addresses.ok()) return addresses.status();
  const auto other_kind = [ipv6](const SocketAddress& address) {
    return (address.ip().find(':') != std::string::npos) != ipv6;
  };
  if (!std::ranges::all_of(*addresses, other_kind)) std::erase_if(*addresses, other_kind);
  std::set<std::string> urls;
  for (const SocketAddress& address : *addresses) {
    urls.insert(fmt::format("{}://{}", parsed->tls ? "https" : "http", address.ToString()));
  }
  if (urls.size() == 1) return std::vector{url};
  return std::vector(urls.begin(), urls.end());
}

// Accepts a certificate for the name that several nodes share, as well as one for the dialled
// address. A certificate cannot list the changing addresses of pods.
class SharedNameSecurity : public TransportSecurity {
 public:
  SharedNameSecurity(TransportSecurity* inner, std::string name)
      : inner_(inner), name_(std::move(name)) {}

  void Accept(ScopedFd fd, Executor* home, Done done) override {
    inner_->Accept(std::move(fd), home, std::move(done));
  }
  void Dial(ScopedFd fd, const std::string& host, Duration limit, Executor* home,
            Done done) override {
    inner_->Dial(std::move(fd), name_ + "," + host, limit, home, std::move(done));
  }

 private:
  TransportSecurity* const inner_;
  const std::string name_;
};

}  // namespace

SocketJoinTransport::~SocketJoinTransport() {
  *alive_ = false;
  for (const auto& [number, exchange] : exchanges_) loop_->CancelTimer(exchange.timer);
}

void SocketJoinTransport::Ask(const std::string& url, const std::string& request, Done done) {
  if (method_ == PeerMethod::kVitals && exchanges_.size() >= kVitalsExchangesMax) {
    return loop_->Post([alive = alive_, url, done = std::move(done)]() mutable {
      if (*alive) done({Reply{url, absl::ResourceExhaustedError("too many calls in progress")}});
    });
  }
  if (idle_resolvers_.empty()) {
    idle_resolvers_.push_back(
        resolvers_.emplace_back(std::make_unique<PosixExecutor>("names")).get());
  }
  PosixExecutor* const resolver = idle_resolvers_.back();
  idle_resolvers_.pop_back();
  const uint64_t number = ++last_exchange_;
  exchanges_.emplace(number,
                     Exchange{.resolver = resolver, .request = request, .done = std::move(done)});
  resolver->Post([this, alive = alive_, loop = loop_, ipv6 = ipv6_, number, url] {
    loop->Post([this, alive, number, url, addresses = NodesAt(url, ipv6)] {
      if (*alive) Call(number, url, addresses);
    });
  });
}

void SocketJoinTransport::Call(uint64_t number, const std::string& url,
                               const absl::StatusOr<std::vector<std::string>>& addresses) {
  Exchange& exchange = exchanges_.at(number);
  if (!addresses.ok()) {
    exchange.replies.push_back({url, addresses.status()});
    return FinishAt(number, loop_->Now());
  }
  const Duration timeout = NetworkWait(kExchangeTimeout, election_timeout_);
  TransportSecurity* security = security_;
  if (security != nullptr && addresses->size() > 1) {
    exchange.security = std::make_unique<SharedNameSecurity>(security, ParseSocketUrl(url)->host);
    security = exchange.security.get();
  }
  exchange.answered.resize(addresses->size());
  for (const std::string& address : *addresses) {
    const size_t index = exchange.replies.size();
    exchange.replies.push_back({address, absl::UnavailableError("no response")});
    exchange.calls.push_back(
        std::make_unique<GuestCall>(loop_, exchange.resolver,
                                    GuestOptions{.id = raft::kNoNode,
                                                 .urls = {address},
                                                 .seed = number,
                                                 .ask_again = timeout,
                                                 .handshake_timeout = timeout * 3 / 4,
                                                 .security = security,
                                                 .method = method_,
                                                 .request = exchange.request},
                                    [this, number, index](absl::StatusOr<std::string> response) {
                                      OnAnswer(number, index, std::move(response));
                                    }));
  }
  FinishAt(number, loop_->Now() + timeout);
}

void SocketJoinTransport::OnAnswer(uint64_t number, size_t index,
                                   absl::StatusOr<std::string> response) {
  Exchange& exchange = exchanges_.at(number);
  if (exchange.answered[index]) return;
  exchange.answered[index] = true;
  exchange.replies[index].response = std::move(response);
  if (std::count(exchange.answered.begin(), exchange.answered.end(), false) == 0) {
    FinishAt(number, loop_->Now());
  }
}

// Always from a timer, because a GuestCall must not be destroyed by its own callback.
void SocketJoinTransport::FinishAt(uint64_t number, Instant when) {
  TimerId& timer = exchanges_.at(number).timer;
  loop_->CancelTimer(timer);
  timer = loop_->RunAt(when, [this, number] {
    Exchange exchange = std::move(exchanges_.extract(number).mapped());
    exchange.calls.clear();
    idle_resolvers_.push_back(exchange.resolver);
    exchange.done(std::move(exchange.replies));
  });
}

}  // namespace conclave::server
