#include "server/membership/startup/waiting_node.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/posix_executor.h"
#include "base/text.h"
#include "fmt/format.h"
#include "nlohmann/json.hpp"
#include "raft/transport/network_wait.h"
#include "raft/transport/tcp/peer_network.h"
#include "server/backup/restore/bootstrap_from.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/join_flags.h"
#include "server/config/same_urls.h"
#include "server/config/validate.h"
#include "server/http2/listen_urls.h"
#include "server/http2/server.h"
#include "server/logging/log.h"
#include "server/membership/startup/joiner.h"
#include "server/membership/startup/socket_join_transport.h"
#include "server/metrics/waiting_metrics.h"

namespace conclave::server {
namespace {

// Any event ends a turn of the loop sooner.
constexpr Duration kTurnMax = Seconds(1);
// Members redial a lost peer at least twice a second.
constexpr Duration kListenFirst = Milliseconds(1500);

HttpRoute FixedRoute(std::string path, std::function<HttpResponse()> make) {
  return {.method = "GET",
          .path = std::move(path),
          .handler = [make = std::move(make)](const HttpRequest&, const HttpRespond& respond) {
            respond(make());
          }};
}

std::vector<HttpRoute> WaitingRoutes(const std::function<std::string()>& why,
                                     MetricRegistry* registry) {
  const auto reason = [why] { return "waiting to join a cluster: " + why(); };
  const auto ready = [reason] {
    return HttpResponse{.code = 503,
                        .body = fmt::format("[-]membership failed: {}\n\n", reason()),
                        .headers = {{"X-Content-Type-Options", "nosniff"}}};
  };
  const auto health = [reason] {
    const nlohmann::json body = {{"health", "false"}, {"reason", reason()}};
    return HttpResponse{
        .code = 503,
        .content_type = "application/json",
        .body = body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)};
  };
  const auto metrics = [registry] {
    return HttpResponse{.content_type = std::string(kMetricsContentType),
                        .body = registry->Render()};
  };
  return {FixedRoute("/livez", [] { return HttpResponse{.body = "ok\n"}; }),
          FixedRoute("/readyz", ready), FixedRoute("/health", health),
          FixedRoute("/metrics", metrics)};
}

JoinerOptions JoinerOptionsOf(const ServerConfig& config, FileSystem& fs, uint64_t seed) {
  const bool has_backup = !config.bootstrap_from.empty();
  return {.name = config.name,
          .peer_urls = ToStrings(config.initial_advertise_peer_urls),
          .token = config.initial_cluster_token,
          .join_urls = ToStrings(JoinUrlsOf(config).value()),
          .cluster_size = static_cast<size_t>(config.cluster_size),
          .bootstrap_member = config.bootstrap_member,
          .replica = config.replica,
          .was_member = DataDir::HasRemovedCopy(fs, config) ||
                        (!has_backup && DataDir::FindOldData(fs, config).has_value()),
          .has_backup = has_backup,
          .seed = seed,
          .listen_first = NetworkWait(kListenFirst, Milliseconds(config.election_timeout_ms)),
          .zone = config.zone,
          .quota_bytes = static_cast<uint64_t>(std::max<int64_t>(QuotaBytesOf(config), 0)),
          .free_bytes = [&fs, directory = config.data_dir] {
            const absl::StatusOr<uint64_t> free = fs.FreeBytes(directory);
            return free.ok() ? std::max<uint64_t>(*free, 1) : 0;
          }};
}

class WaitingPorts {
 public:
  struct Handlers {
    std::function<std::string()> reason;
    std::function<absl::StatusOr<std::string>(std::string_view request)> answer;
    std::function<void(const std::vector<std::string>& urls)> dialled;
  };

  absl::Status Open(const ServerConfig& config, EventLoop* loop, const WaitingOptions& options,
                    const Handlers& handlers) {
    // Without a cluster ID, the network accepts only joining members.
    PeerNetworkOptions network;
    network.id = raft::NodeId(options.seed | 1);
    network.listen_urls = ToStrings(config.listen_peer_urls);
    network.security = options.peer_security;
    network.election_timeout = std::max(Seconds(1), Milliseconds(config.election_timeout_ms));
    network.reuse_port = config.socket_reuse_port;
    network.log = [](std::string_view line) { Log(LogLevel::kDebug, line); };
    network.foreign_member = [dialled = handlers.dialled](const Hello& hello) {
      dialled(UrlsOf(hello));
      return false;
    };
    auto started = PeerNetwork::Start(loop, &background_, std::move(network));
    if (!started.ok()) return CannotListen("--listen-peer-urls", started.status());
    peers_ = *std::move(started);
    peers_->SetHandler(PeerMethod::kJoin,
                       [handlers](std::string_view request, PeerCalls::Answer answer) {
                         answer(handlers.answer(request));
                       });
    peers_->SetHandler(PeerMethod::kVitals,
                       [vitals = options.vitals](std::string_view, PeerCalls::Answer answer) {
                         answer(vitals());
                       });
    options.add_metrics(metrics_);
    AddWaitingMetrics(metrics_, [reason = handlers.reason] {
      return reason().find("is a spare") != std::string::npos;
    });

    ServerContext context;
    context.loop = loop;
    context.routes = WaitingRoutes(handlers.reason, &metrics_);
    context.reuse_port = config.socket_reuse_port;
    // Without methods the server closes gRPC connections, so clients try another endpoint.
    Http2Server& probes = probes_.emplace(std::move(context));
    absl::Status status =
        ListenOnUrls(probes, "--listen-client-urls", ToStrings(config.listen_client_urls),
                     options.client_security);
    status.Update(ListenOnUrls(probes, "--listen-client-http-urls",
                               ToStrings(config.listen_client_http_urls), options.client_security));
    status.Update(ListenOnUrls(probes, "--listen-metrics-urls",
                               ToStrings(config.listen_metrics_urls), options.metrics_security));
    return status;
  }

 private:
  PosixExecutor background_{"background"};
  std::unique_ptr<PeerNetwork> peers_;
  MetricRegistry metrics_;
  std::optional<Http2Server> probes_;
};

}  // namespace

absl::StatusOr<Identity> WaitForCluster(const ServerConfig& config, FileSystem& fs, EventLoop* loop,
                                        const WaitingOptions& options) {
  absl::StatusOr<std::unique_ptr<DataDir>> reserved = DataDir::Reserve(fs, config);
  if (!reserved.ok()) return reserved.status();
  if (absl::Status status = options.check_files(); !status.ok()) return status;
  loop->RunTurn(Duration::zero());  // updates the loop's time
  SocketJoinTransport transport(loop, options.peer_security, config);
  std::optional<Identity> identity;
  Joiner joiner(JoinerOptionsOf(config, fs, options.seed), loop, &transport,
                {.decided = [&](Identity decided) { identity = std::move(decided); },
                 .waiting =
                     [](const std::string& reason) {
                       Log(LogLevel::kInfo, "waiting to join a cluster", {{"reason", reason}});
                     }});
  WaitingPorts ports;
  absl::Status status = ports.Open(config, loop, options,
                                   {.reason = [&] { return joiner.reason(); },
                                    .answer = std::bind_front(&Joiner::Answer, &joiner),
                                    .dialled = std::bind_front(&Joiner::OnDialled, &joiner)});
  if (!status.ok()) return status;
  Log(LogLevel::kInfo, "this node has no data; looking for its cluster",
      {{"name", config.name}, {"peer-url", config.initial_advertise_peer_urls.front().ToString()}});
  options.listening();

  while (!identity && !options.stop_wanted()) loop->RunTurn(kTurnMax);
  if (!identity) return absl::CancelledError("received a stop signal while waiting for a cluster");
  Log(LogLevel::kInfo, identity->joined() ? "joining the cluster" : "creating a new cluster",
      {{"cluster", HexId(identity->cluster_id)}, {"member", HexId(identity->member_id)}});
  reserved->reset();
  if (identity->joined() && !config.bootstrap_from.empty()) {
    Log(LogLevel::kWarn,
        "--bootstrap-from: ignored on this node, because --join leads to a cluster");
  }
  if (!identity->joined() && !config.bootstrap_from.empty()) {
    Log(LogLevel::kInfo, "--bootstrap-from: looking up the addresses of --join in DNS");
    identity->founding_urls = WithOtherSpellings(identity->founding_urls);
    status = BootstrapFrom(config, *identity, fs, loop, options.stop_wanted);
    if (!status.ok()) return status;
  }
  return *std::move(identity);
}

absl::Status WaitUntilMayStart(const ServerConfig& config, MemberLocator& locator, EventLoop* loop,
                               const WaitingOptions& options) {
  std::optional<WaitingPorts> ports;
  std::string logged;
  for (; !locator.may_start() && !locator.removed(); loop->RunTurn(kTurnMax)) {
    if (options.stop_wanted()) return absl::CancelledError("received a stop signal while waiting");
    // A static member exits, as it does after its removal.
    if (locator.left_behind() && config.join.empty()) {
      return absl::FailedPreconditionError(locator.Reason());
    }
    if (locator.Reason() == logged) continue;
    logged = locator.Reason();
    Log(LogLevel::kWarn, "waiting to join a cluster", {{"reason", logged}});
    if (ports) continue;
    absl::Status status =
        ports.emplace().Open(config, loop, options,
                             {.reason = std::bind_front(&MemberLocator::Reason, &locator),
                              .answer = std::bind_front(&MemberLocator::Answer, &locator),
                              .dialled = [](const auto&) {}});
    if (!status.ok()) return status;
    options.listening();
  }
  return absl::OkStatus();
}

}  // namespace conclave::server
