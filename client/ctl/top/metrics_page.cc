#include "client/ctl/top/metrics_page.h"

#include <netdb.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <chrono>
#include <csignal>
#include <map>
#include <memory>

#include "client/transport/tls_context.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kPageMax = 16 << 20;
constexpr std::chrono::seconds kPatience(1);

struct Address {
  std::string host, port;
  bool tls = false;
};

std::optional<Address> AddressIn(std::string_view endpoint) {
  Address address;
  const std::size_t scheme = endpoint.find("://");
  if (scheme != std::string_view::npos) {
    const std::string_view name = endpoint.substr(0, scheme);
    if (name != "http" && name != "https") return std::nullopt;
    address.tls = name == "https";
    endpoint.remove_prefix(scheme + 3);
  }
  endpoint = endpoint.substr(0, endpoint.find('/'));
  const std::size_t colon = endpoint.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  address.port = endpoint.substr(colon + 1);
  std::string_view host = endpoint.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  address.host = host;
  return address;
}

// A connection whose every call ends within the patience.
class Socket {
 public:
  explicit Socket(const Address& address) {
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (getaddrinfo(address.host.c_str(), address.port.c_str(), &wanted, &found) != 0) return;
    const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
    for (const addrinfo* each = found; each != nullptr && fd_ < 0; each = each->ai_next) {
      fd_ = socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
      const timeval limit{kPatience.count(), 0};
      setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
      setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
      if (connect(fd_, each->ai_addr, each->ai_addrlen) != 0) Close();
    }
  }
  ~Socket() { Close(); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  int fd() const { return fd_; }

 private:
  void Close() {
    if (fd_ >= 0) close(fd_);
    fd_ = -1;
  }

  int fd_ = -1;
};

using Tls = std::unique_ptr<SSL, decltype(&SSL_free)>;

// A TLS connection to the member that the address names, or none.
Tls Shake(const Socket& socket, const Address& address, const TlsOptions& options) {
  Tls none(nullptr, SSL_free);
  const absl::StatusOr<std::shared_ptr<SSL_CTX>> context = core::MakeTlsContext(options);
  if (!context.ok()) return none;
  Tls tls(SSL_new(context->get()), SSL_free);
  core::ExpectServerName(tls.get(),
                         options.server_name.empty() ? address.host : options.server_name);
  SSL_set_fd(tls.get(), socket.fd());
  return SSL_connect(tls.get()) == 1 ? std::move(tls) : std::move(none);
}

// The whole answer of a server that closes the connection behind it.
std::string Exchange(const Socket& socket, SSL* tls, const std::string& request) {
  const auto size = static_cast<int>(request.size());
  const bool sent = tls == nullptr ? send(socket.fd(), request.data(), request.size(),
                                          MSG_NOSIGNAL) == static_cast<ssize_t>(request.size())
                                   : SSL_write(tls, request.data(), size) == size;
  std::string answer;
  std::array<char, 65536> part{};
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (sent && answer.size() < kPageMax && std::chrono::steady_clock::now() < deadline) {
    const ssize_t got = tls == nullptr ? recv(socket.fd(), part.data(), part.size(), 0)
                                       : SSL_read(tls, part.data(), static_cast<int>(part.size()));
    if (got <= 0) return answer;
    answer.append(part.data(), static_cast<std::size_t>(got));
  }
  return "";
}

}  // namespace

std::optional<MemberCounts> ParseMetrics(std::string_view page) {
  static const std::map<std::string_view, double MemberCounts::*> kSeries{
      {"etcd_mvcc_range_total", &MemberCounts::reads},
      {"etcd_mvcc_put_total", &MemberCounts::writes},
      {"etcd_mvcc_delete_total", &MemberCounts::writes},
      {"etcd_disk_wal_fsync_duration_seconds_count", &MemberCounts::syncs},
      {"etcd_disk_wal_fsync_duration_seconds_sum", &MemberCounts::sync_seconds},
      {"etcd_debugging_mvcc_watcher_total", &MemberCounts::watchers}};
  MemberCounts counts;
  bool any = false;
  while (!page.empty()) {
    const std::string_view line = page.substr(0, page.find('\n'));
    page.remove_prefix(std::min(page.size(), line.size() + 1));
    const auto series = kSeries.find(line.substr(0, line.find(' ')));
    if (series == kSeries.end()) continue;
    double value = 0;
    const char* const begin = line.data() + line.find(' ') + 1;
    if (std::from_chars(begin, line.data() + line.size(), value).ec != std::errc()) continue;
    counts.*series->second += value;
    any = true;
  }
  if (!any) return std::nullopt;
  return counts;
}

std::optional<MemberCounts> FetchMetrics(const std::string& endpoint, const TlsOptions& tls) {
  const std::optional<Address> address = AddressIn(endpoint);
  if (!address) return std::nullopt;
  const Socket socket(*address);
  if (socket.fd() < 0) return std::nullopt;
  // OpenSSL writes without MSG_NOSIGNAL. This thread is one of many, and does nothing else.
  sigset_t broken;
  sigemptyset(&broken);
  sigaddset(&broken, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &broken, nullptr);
  Tls secure(nullptr, SSL_free);
  if (address->tls) {
    secure = Shake(socket, *address, tls);
    if (!secure) return std::nullopt;
  }
  // 1.0, so that the page comes in one piece.
  const std::string request =
      "GET /metrics HTTP/1.0\r\nHost: " + address->host + ":" + address->port + "\r\n\r\n";
  const std::string answer = Exchange(socket, secure.get(), request);
  if (answer.find(" 200 ") != std::string_view("HTTP/1.0").size()) return std::nullopt;
  return ParseMetrics(answer);
}

}  // namespace conclave::ctl
