#include "server/backup/agent/metrics.h"

#include <fmt/format.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "base/net/this_host.h"

namespace conclave::backup {
namespace {

struct MetricsConnection {
  int socket = -1;
  std::string request = {};
};

// Reads what has arrived, and answers a complete request. Returns true if the connection is done.
bool AnswerRequest(MetricsConnection& connection, const Agent& agent, int64_t started_ms) {
  constexpr size_t kRequestBytesMax = 8192;
  std::array<char, 2048> buffer{};
  const ssize_t size = read(connection.socket, buffer.data(), buffer.size());
  if (size <= 0) return size == 0 || errno != EAGAIN;
  std::string& request = connection.request;
  request.append(buffer.data(), static_cast<size_t>(size));
  if (request.find("\r\n\r\n") == std::string::npos) return request.size() > kRequestBytesMax;
  const std::string_view line = std::string_view(request).substr(0, request.find_first_of(" ?", 4));
  std::string_view status = "200 OK";
  std::string body = "ok\n";
  if (line == "GET /metrics") {
    body = MetricsPage(agent, started_ms);
  } else if (line == "GET /readyz" && agent.status().restorable_ms == 0) {
    status = "503 Service Unavailable";
    body = "the agent has not uploaded a restorable backup yet; its log has the cause\n";
  } else if (line != "GET /readyz" && line != "GET /livez") {
    status = "404 Not Found";
    body = "expected GET /metrics, /livez or /readyz\n";
  }
  const std::string response = fmt::format(
      "HTTP/1.1 {}\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: {}\r\n"
      "Connection: close\r\n\r\n{}",
      status, body.size(), body);
  send(connection.socket, response.data(), response.size(), MSG_NOSIGNAL);  // fits the buffer
  return true;
}

}  // namespace

std::string MetricsPage(const Agent& agent, int64_t started_ms) {
  const AgentStatus status = agent.status();
  std::string page;
  const auto add = [&page](std::string_view name, auto value, std::string_view help) {
    page += fmt::format(
        "# HELP conclave_backup_{0} {1}\n# TYPE conclave_backup_{0} {2}\nconclave_backup_{0} {3}\n",
        name, help, name.ends_with("_total") ? "counter" : "gauge", value);
  };
  add("start_timestamp_seconds", started_ms / 1000, "The time at which the agent started.");
  add("restorable_timestamp_seconds", static_cast<double>(status.restorable_ms) / 1000,
      "The newest time that the archive can restore. It also advances in an idle cluster.");
  add("snapshot_timestamp_seconds", status.snapshot_ms / 1000, "The time of the newest snapshot.");
  add("verified_timestamp_seconds", status.verified_ms / 1000,
      "The time of the newest snapshot that has passed verification.");
  add("interval_seconds", static_cast<double>(agent.options.interval_ms) / 1000,
      "The value of --interval.");
  add("snapshot_interval_seconds", agent.options.snapshot_every_ms / 1000,
      "The value of --snapshot-every.");
  add("cluster_revision", status.cluster_revision, "The cluster's revision at the last read.");
  add("archived_revision", status.archived_revision, "The last uploaded revision.");
  add("archive_bytes", status.archive_bytes, "The size of all timelines at the last listing.");
  add("segments_total", status.segments, "Uploaded segments.");
  add("gaps_total", status.gaps, "Times that compaction removed revisions before their upload.");
  add("record_failures_total", status.record_failures, "Failed reads, watches and uploads.");
  add("snapshot_failures_total", status.snapshot_failures,
      "Failed attempts to save, verify or prune.");
  add("verification_failures_total", status.verification_failures,
      "Verifications that found a missing or corrupt object.");
  return page;
}

absl::StatusOr<std::unique_ptr<MetricsListener>> MetricsListener::Start(const std::string& address,
                                                                        const Agent& agent) {
  const auto fail = [&address](std::string_view cause) {
    return absl::FailedPreconditionError(
        fmt::format("--listen-metrics: cannot listen on {}: {}", address, cause));
  };
  const size_t colon = address.rfind(':');
  const std::string port = address.substr(colon + 1);
  uint32_t number = 0;
  if (colon == std::string::npos || !absl::SimpleAtoi(port, &number) || number > 65535 ||
      address.find('/') != std::string::npos) {
    return fail("expected HOST:PORT");
  }
  std::string host = colon == 0 ? "0.0.0.0" : address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host == "::" && !server::HasIpv6Sockets()) host = "0.0.0.0";
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); error != 0) {
    return fail(gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const int on = 1;
  if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
      bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0) {
    const std::string cause = std::system_category().message(errno);
    if (fd >= 0) close(fd);
    return fail(cause);
  }
  return std::unique_ptr<MetricsListener>(new MetricsListener(fd, agent));
}

MetricsListener::MetricsListener(int socket, const Agent& agent)
    : socket_(socket), agent_(agent), started_ms_(agent.now_ms()), thread_([this] { Serve(); }) {}

MetricsListener::~MetricsListener() {
  stopping_ = true;
  thread_.join();
  close(socket_);
}

void MetricsListener::Serve() {
  constexpr size_t kConnectionsMax = 64;
  std::vector<MetricsConnection> connections;
  while (!stopping_) {
    std::vector<pollfd> events = {{socket_, POLLIN, 0}};
    for (const MetricsConnection& each : connections) events.push_back({each.socket, POLLIN, 0});
    if (poll(events.data(), events.size(), /*timeout=*/200) <= 0) continue;
    const int accepted = accept4(socket_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (accepted >= 0) connections.push_back({.socket = accepted});
    bool is_evicted = connections.size() > kConnectionsMax;  // applies to the first only
    for (MetricsConnection& each : connections) {
      if (is_evicted || AnswerRequest(each, agent_, started_ms_)) {
        close(each.socket);
        each.socket = -1;
      }
      is_evicted = false;
    }
    std::erase_if(connections, [](const MetricsConnection& each) { return each.socket < 0; });
  }
  for (const MetricsConnection& each : connections) close(each.socket);
}

}  // namespace conclave::backup
