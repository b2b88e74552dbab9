#include "server/server.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/check.h"
#include "base/net/address.h"
#include "base/net/container_limits.h"
#include "base/text.h"
#include "base/version.h"
#include "server/api/maintenance/http_routes.h"
#include "server/api/maintenance/probes.h"
#include "server/console/console.h"
#include "server/gateway/gateway.h"
#include "server/http2/listen_urls.h"
#include "server/logging/log.h"
#include "server/membership/startup/data_marks.h"
#include "server/membership/startup/socket_join_transport.h"
#include "server/metrics/quota_metrics.h"
#include "server/ofrep/ofrep_routes.h"
#include "server/security.h"
#include "server/server_options.h"
#include "server/stages/burst.h"
#include "server/stages/etcd_errors.h"
#include "server/zookeeper/service.h"

namespace conclave::server {

namespace {

// The address that members are to see, if the gate SetMemberLocalAddr is on: the first one that is
// told to them and can be reached from elsewhere.
std::string OwnPeerIp(const ServerConfig& config) {
  if (!config.set_member_local_addr) return "";
  for (const Url& url : config.initial_advertise_peer_urls) {
    const bool is_address = SocketAddress::FromIp(url.host, 0).ok();
    const bool is_local = url.host.starts_with("127.") || url.host == "::1" ||
                          url.host == "0.0.0.0" || url.host == "::";
    if (is_address && !is_local) return url.host;
  }
  return "";
}

HttpOptions HttpOptionsOf(const ServerConfig& config, const Http2Options& http2) {
  HttpOptions options;
  // JSON writes bytes as text that is a third longer.
  options.body_bytes_max = http2.receive_message_bytes_max / 2 * 3;
  options.cors_origins = config.cors;
  options.host_whitelist = config.host_whitelist;
  options.rejects_grpc_of_own_pages = config.enable_grpc_gateway && config.console == "read-only";
  options.config_cert_auth = config.config_cert_auth;
  return options;
}

// Returns the host names that the console works under, besides addresses and localhost.
std::vector<std::string> OwnNamesOf(const ServerConfig& config, const ServerSecurity& security) {
  std::vector<std::string> names = security.client_names();
  names.insert(names.end(), config.console_hosts.begin(), config.console_hosts.end());
  for (const Url& url : config.advertise_client_urls) {
    if (!url.host.empty()) names.push_back(url.host);
  }
  for (std::string& name : names) absl::AsciiStrToLower(&name);
  return names;
}

void LogConsoleAddress(const ServerConfig& config) {
  if (!config.enable_grpc_gateway || config.console == "off") return;
  for (const Url& url : config.advertise_client_urls) {
    if (url.IsUnix()) continue;
    const std::string address = url.ToString() + "/console/";
    Log(LogLevel::kInfo, "serving the web console", {{"url", address}});
  }
}

// The API as JSON, and the console, which calls it.
std::vector<HttpRoute> PageRoutes(const std::string& console) {
  if (console == "off") return GatewayRoutes();
  const bool read_only = console == "read-only";
  std::vector<HttpRoute> routes = read_only ? WithReadOnlyPages(GatewayRoutes()) : GatewayRoutes();
  for (HttpRoute& route : ConsoleRoutes(read_only, ConclaveVersion()))
    routes.push_back(std::move(route));
  return routes;
}

size_t IoLanesOf(const ServerConfig& config) {
  if (config.io_lanes >= 0) return static_cast<size_t>(config.io_lanes);
  return DefaultIoLanes(UsableCores());
}

std::string AdviceOnDescriptors(const DescriptorPlan& plan) {
  return fmt::format(
      "the process may open {} files; raise the limit (LimitNOFILE in systemd, or ulimit -n), or "
      "look for clients that leak connections",
      plan.limit);
}

void LogWarning(std::string_view line) { Log(LogLevel::kWarn, line); }

// How long a removed member goes on: for its answer to whoever asked for the removal, and for what
// it has to hand over.
constexpr Duration kRemovedLinger = Seconds(1);

}  // namespace

Server::Server(const ServerConfig& config, const ServerLanes& lanes, Clock* clock, Storage* storage,
               ServerSecurity* security, MemberLocator* locator, ServerEvents events)
    : config_(config),
      lanes_(lanes),
      loop_(lanes.loop),
      clock_(clock),
      storage_(storage),
      security_(security),
      locator_(locator),
      events_(std::move(events)),
      descriptors_(DescriptorsOfThisProcess()),
      connection_limit_(descriptors_.clients_max, AdviceOnDescriptors(descriptors_), LogWarning),
      scraper_limit_(descriptors_.scrapers_max, "this limit applies to --listen-metrics-urls",
                     LogWarning),
      last_members_(storage->member.file_system, storage->data_dir->last_members(), loop_),
      read_portion_([this] {
        return node_->stats().wal_busy ? EventLoop::kReadBufferSize
                                       : FirstOfBurstBytes(storage_->member.wal->Stats().usual_sync,
                                                           EventLoop::kReadBufferSize);
      }) {}

Server::~Server() {
  io_lanes_.reset();
  zookeeper_.reset();
  clients_.reset();  // calls that are open end while what serves them is still there
  http_only_.reset();
  metrics_only_.reset();
  telemetry_.reset();  // the member and the peers outlive it, and their callbacks check for null
  if (removal_timer_ != 0) loop_->CancelTimer(removal_timer_);
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerConfig& config,
                                                      const ServerLanes& lanes, Clock* clock,
                                                      Storage* storage, ServerSecurity* security,
                                                      MemberLocator* locator, uint64_t seed,
                                                      ServerEvents events) {
  std::unique_ptr<Server> server(
      new Server(config, lanes, clock, storage, security, locator, std::move(events)));
  if (absl::Status status = server->StartPeers(seed); !status.ok()) return status;
  if (absl::Status status = server->StartMember(seed); !status.ok()) return status;
  if (absl::Status status = server->StartClients(); !status.ok()) return status;
  LogConsoleAddress(config);
  server->node_->Start();
  return server;
}

absl::Status Server::StartPeers(uint64_t seed) {
  const Identity& identity = storage_->data_dir->identity();
  PeerNetworkOptions options;
  options.cluster_id = identity.cluster_id;
  options.id = identity.member_id;
  options.listen_urls = ToStrings(config_.listen_peer_urls);
  options.is_removed = [store = storage_->member.store.get()](raft::NodeId id) {
    return store->IsRemoved(id.value());
  };
  options.removed = [this] {
    guard_->Isolate();  // it could still commit writes with other removed members
    locator_->OnRemovedByPeer();
    EndRemoved("its peers");
  };
  options.reason_to_reject = std::bind_front(&MemberLocator::ReasonToReject, locator_);
  options.instance = locator_->instance();
  options.claim_for = [this](raft::NodeId peer) {
    return locator_->history().ClaimFor(peer).SerializeAsString();
  };
  options.check_caller = [this](const Hello& hello, CallerCheck::Done done) {
    locator_->CheckCaller(hello.from, InstanceOf(hello), UrlsOf(hello), ClaimOf(hello),
                          std::move(done));
  };
  options.seed = seed;
  options.security = security_->peers();
  options.errors = EtcdErrors();
  options.handshakes_max = descriptors_.peer_guests_max;
  options.reuse_port = config_.socket_reuse_port;
  options.from_ip = OwnPeerIp(config_);
  options.election_timeout = Milliseconds(config_.election_timeout_ms);
  options.round_trip = [this](raft::NodeId peer, Duration elapsed) {
    if (telemetry_ != nullptr) telemetry_->OnPeerRoundTrip(peer, elapsed);
  };
  options.log = [](std::string_view line) { Log(LogLevel::kInfo, line); };
  absl::StatusOr<std::unique_ptr<PeerNetwork>> peers =
      PeerNetwork::Start(loop_, lanes_.executors.background, std::move(options));
  if (!peers.ok()) {
    return CannotListen("--listen-peer-urls", peers.status());
  }
  peers_ = *std::move(peers);
  return absl::OkStatus();
}

absl::Status Server::StartMember(uint64_t seed) {
  absl::StatusOr<MemberOptions> options =
      MemberOptionsOf(config_, *storage_, lanes_.passwords, clock_, seed);
  if (!options.ok()) return options.status();
  if (absl::Status status = StartLimitsAndAudit(); !status.ok()) return status;
  options->rate_limits = limits_file_ != nullptr ? &rate_limits_ : nullptr;
  options->audit_log = audit_log_.get();
  options->observer = this;
  options->ask_to_reconnect = std::bind_front(&Server::AskClientsToReconnect, this);
  options->process_vitals = [this](conclavepb::MemberVitals& vitals) {
    if (telemetry_ != nullptr) telemetry_->AddVitals(vitals);
    AddTlsVitals(security_->expiry(), !config_.certs_dir.empty(), vitals);
    vitals.set_history_id(locator_->history().history().id());
    for (const uint64_t id : locator_->history().foreign_peers()) vitals.add_foreign_peers(id);
    for (const std::string& url : locator_->OccupiedUrls()) vitals.add_successor_urls(url);
    for (const raft::NodeId id : locator_->ContradictedMembers()) {
      vitals.add_contradicted_members(id.value());
    }
    if (copies_) vitals.mutable_kept_copies()->Add(copies_->kept().begin(), copies_->kept().end());
    vitals.set_uses_join(!config_.join.empty());
    vitals.mutable_zookeeper()->set_lacks_auth_method(
        std::ranges::none_of(config_.listen_zookeeper_urls, &Url::IsTls) &&
        config_.zookeeper_sasl_users_file.empty() && config_.zookeeper_kerberos_keytab.empty() &&
        config_.zookeeper_super_digest.empty());
  };
  vitals_transport_ = std::make_unique<SocketJoinTransport>(loop_, security_->peers(), config_,
                                                            PeerMethod::kVitals);
  options->vitals_transport = vitals_transport_.get();
  options->autopilot.transport = locator_->transport();
  options->autopilot.locate = std::bind_front(&MemberLocator::Locate, locator_);
  guard_ = std::make_unique<RollbackGuard>(RollbackGuard::Parts{peers_.get(), peers_.get(), loop_,
                                                                storage_->member.file_system,
                                                                storage_->data_dir->member()});
  member_ = Member::Open(*std::move(options), lanes_.executors, clock_, &storage_->member,
                         guard_.get(), peers_.get());
  node_ = &member_->node();
  root_reset_ =
      std::make_unique<RootReset>(config_.data_dir + "/member", storage_->member.file_system,
                                  lanes_.executors.background, node_, audit_log_.get());
  locator_->Attach(node_, peers_.get(), guard_.get(),
                   {.urls_changed = [this] { UpdatePeers(); },
                    .disqualified = [this] { Disqualify(); },
                    .rolled_back = [this] { OnRolledBack(); },
                    .orphaned = [this] { EndRemoved("the new cluster at --join"); },
                    .stranded = LogWarning});
  OnMembersChanged();
  return absl::OkStatus();
}

absl::Status Server::StartLimitsAndAudit() {
  if (!config_.rate_limits_file.empty()) {
    absl::StatusOr<std::unique_ptr<LimitsFile>> file =
        LimitsFile::Start(config_.rate_limits_file, storage_->member.file_system, &rate_limits_,
                          loop_, lanes_.executors.background, LogWarning);
    if (!file.ok()) return file.status();
    limits_file_ = *std::move(file);
  }
  if (!config_.audit_log.empty()) {
    absl::StatusOr<std::unique_ptr<AuditLog>> log = AuditLog::Start(
        {.output = config_.audit_log, .values = config_.audit_log_values, .log = LogWarning},
        clock_);
    if (!log.ok()) return log.status();
    audit_log_ = *std::move(log);
  }
  return absl::OkStatus();
}

absl::Status Server::StartClients() {
  const size_t body_bytes_max = HttpOptionsOf(config_, FrontEndOptions()).body_bytes_max;
  request_memory_ =
      std::make_unique<RequestMemory>(RequestMemory::LimitFor(body_bytes_max), body_bytes_max);
  telemetry_ = std::make_unique<Telemetry>(
      config_, member_->methods(), loop_, node_, peers_.get(), storage_, &member_->reply_budget(),
      request_memory_.get(), member_->context().autopilot, locator_);
  AddTlsMetricsOf(security_->expiry(), telemetry_->registry());
  AddQuotaMetrics(telemetry_->registry(), [this] { return member_->context().quotas->Usage(); });

  ServerContext shared;
  shared.loop = loop_;
  shared.methods = &member_->methods();
  shared.routes = HealthAndVersionRoutes(
      member_->context(), [this](bool healthy) { telemetry_->OnHealthCheck(healthy); });
  const auto on_probe = [this](std::string_view type, std::string_view name, bool passed) {
    telemetry_->OnProbe(type, name, passed);
  };
  for (HttpRoute& route : ProbeRoutes(member_->context(), peers_.get(), on_probe)) {
    shared.routes.push_back(std::move(route));
  }
  shared.routes.push_back(ZooKeeperProbeRoute(
      member_->context(), on_probe, [this] { return member_->zookeeper().CheckServing(); }));
  shared.routes.push_back(telemetry_->MetricsRoute());
  shared.observer = telemetry_->rpc_observer();
  shared.http2 = FrontEndOptions();
  shared.read_portion = &read_portion_;
  shared.connections = &connection_limit_;
  shared.request_memory = request_memory_.get();
  shared.reuse_port = config_.socket_reuse_port;
  shared.may_serve = &may_serve_;
  shared.beside = lanes_.executors.reads.front();
  shared.http = HttpOptionsOf(config_, shared.http2);
  shared.http.own_names = OwnNamesOf(config_, *security_);
  ServerContext metrics_only = shared;
  if (config_.enable_grpc_gateway) {
    for (HttpRoute& route : PageRoutes(config_.console)) shared.routes.push_back(std::move(route));
    for (HttpRoute& route : OfrepRoutes()) shared.routes.push_back(std::move(route));
  }
  clients_ = std::make_unique<Http2Server>(shared);
  if (const size_t lanes = IoLanesOf(config_); lanes > 0) {
    io_lanes_ = std::make_unique<IoLanes>(lanes, clock_, shared);
    clients_->ServeElsewhere([this](ClientSocket socket) { io_lanes_->Serve(std::move(socket)); });
  }
  if (absl::Status status =
          ListenOnUrls(*clients_, "--listen-client-urls", ToStrings(config_.listen_client_urls),
                       security_->clients());
      !status.ok()) {
    return status;
  }
  http_only_ = std::make_unique<Http2Server>(shared, Http2Server::Protocols::kHttp1Only);
  if (absl::Status status =
          ListenOnUrls(*http_only_, "--listen-client-http-urls",
                       ToStrings(config_.listen_client_http_urls), security_->http_only());
      !status.ok()) {
    return status;
  }
  if (absl::Status status = StartZooKeeper(shared); !status.ok()) return status;
  if (config_.listen_metrics_urls.empty()) return absl::OkStatus();
  metrics_only.methods = nullptr;
  metrics_only.connections = &scraper_limit_;
  metrics_only_ = std::make_unique<Http2Server>(std::move(metrics_only));
  return ListenOnUrls(*metrics_only_, "--listen-metrics-urls",
                      ToStrings(config_.listen_metrics_urls), security_->metrics());
}

absl::Status Server::StartZooKeeper(const ServerContext& clients) {
  absl::StatusOr<std::unique_ptr<zookeeper::Port>> port = zookeeper::Port::Open(
      config_, clients,
      {&member_->zookeeper(), peers_.get(), security_->clients(), &telemetry_->registry()});
  if (!port.ok()) return port.status();
  zookeeper_ = *std::move(port);
  return absl::OkStatus();
}

Http2Options Server::FrontEndOptions() const {
  Http2Options options;
  options.receive_message_bytes_max = static_cast<size_t>(config_.max_request_bytes) + (512 << 10);
  options.concurrent_streams_max = static_cast<uint32_t>(config_.max_concurrent_streams);
  options.client_ping_interval_min = config_.grpc_keepalive_min_time;
  options.keepalive_interval = config_.grpc_keepalive_interval;
  options.keepalive_timeout = config_.grpc_keepalive_timeout;
  return options;
}

void Server::Stop(Task done) {
  node_->transfer().StepAside([this, done = std::move(done)]() mutable {
    constexpr Duration kDrainMax = Seconds(2);
    const Instant limit = loop_->Now() + kDrainMax;
    if (zookeeper_ != nullptr) zookeeper_->Close(limit);
    // Both servers drain concurrently, and the second one to finish calls `done`.
    const auto drained = [left = std::make_shared<int>(2),
                          last = std::make_shared<Task>(std::move(done))] {
      if (--*left == 0) (*last)();
    };
    http_only_->Shutdown(limit, drained);
    if (io_lanes_ == nullptr) return clients_->Shutdown(limit, drained);
    clients_->Shutdown(limit, [this, limit, drained] { io_lanes_->Shutdown(limit, drained); });
  });
}

void Server::OnRoleChange(const raft::RoleChange& change) {
  Log(LogLevel::kInfo, "role changed",
      {{"role", raft::ToString(change.role)},
       {"term", change.term.value()},
       {"leader", HexId(change.leader.value())}});
}

void Server::ForEachClientServer(const std::function<void(Http2Server&)>& action) {
  action(*clients_);
  action(*http_only_);
  if (io_lanes_ != nullptr) io_lanes_->PostToAll(action);
}

void Server::AskClientsToReconnect(ClientRedirect::Reason reason) {
  if (reason == ClientRedirect::Reason::kLeasesAtRisk) {
    Log(LogLevel::kInfo, "this member has no leader: asking lease holders to reconnect");
    return ForEachClientServer(&Http2Server::AskLeaseHoldersToReconnect);
  }
  const bool confirmed = reason == ClientRedirect::Reason::kPeerHasLeader;
  Log(LogLevel::kWarn, "this member has no leader: asking its clients to use another member",
      {{"why", confirmed ? "a peer has a leader" : "a majority of the voters does not respond"}});
  ForEachClientServer(&Http2Server::AskToReconnect);
}

void Server::OnSheddingChanged() {
  const bool sheds = node_->sheds_clients();
  if (sheds) {
    Log(LogLevel::kError,
        "this member has fallen behind, because its disk is full: it serves no clients until space "
        "is freed");
  } else if (!node_->stalled()) {
    Log(LogLevel::kInfo, "this member has caught up, and serves clients again");
  }
  ForEachClientServer([sheds](Http2Server& server) { server.RejectGrpc(sheds); });
}

bool Server::IsCatchingUp() const {
  const raft::CoreStatus raft = node_->core().Status();
  return node_->stats().snapshots_fetched.under_way || raft.applied < raft.commit;
}

// Drivers and scripts wait for these very lines, which etcd writes too.
void Server::OnPublished() {
  const std::string& version = config_.reported_version;
  Log(LogLevel::kInfo, "enabled capabilities for version",
      {{"cluster-version", version.substr(0, version.rfind('.'))}});
  Log(LogLevel::kInfo, "published", {{"name", config_.name}});
  published_ = true;
  TellReady();
}

void Server::OnMayServe() {
  may_serve_ = true;
  TellReady();
}

void Server::TellReady() {
  if (!published_ || !may_serve_ || node_->members().IsForming()) return;
  DeleteRemovedCopy();
  if (!events_.ready) return;
  if (!config_.certs_dir.empty() && !storage_->member.store->auth().enabled()) {
    Log(LogLevel::kWarn,
        "authentication is disabled, so every client with a certificate has full access; enable it "
        "with conclavectl auth enable");
  }
  if (config_.replica != node_->members().IsReplica()) {
    Log(LogLevel::kWarn,
        "--replica does not match this member's role, which is fixed when it joins; to change the "
        "role, remove the member with conclavectl member remove",
        {{"role", config_.replica ? "voter" : "replica"}});
  }
  Log(LogLevel::kInfo, "ready to serve client requests");
  loop_->Post(std::exchange(events_.ready, nullptr));
}

// The data of this node's former member is kept until the node has all of it again.
void Server::DeleteRemovedCopy() {
  const bool restored =
      node_->members().IsReplica() || node_->core().configuration().IsVoter(node_->id());
  if (config_.join.empty() || !restored || copies_) return;
  copies_.emplace(CopyCleaner::Parts{&config_, storage_->member.file_system, loop_,
                                     lanes_.executors.background, LogWarning});
}

void Server::UpdatePeers() {
  std::vector<PeerAddress> peers;
  for (auto& [id, urls] : locator_->Urls()) peers.push_back({.id = id, .urls = std::move(urls)});
  peers_->SetPeers(std::move(peers));
}

// The member is stopping, so this may block the event loop.
void Server::OnRolledBack() {
  const absl::Status status = SetDataMark(*storage_->member.file_system, config_,
                                          node_->options().cluster_id, DataMark::kRolledBack);
  if (!status.ok()) {
    Fatal(
        fmt::format("cannot record that this member has lost log entries: {}; empty its data "
                    "directory before it starts again",
                    MessageOf(status)));
  }
  Disqualify();
}

void Server::Disqualify() {
  guard_->Isolate();
  if (events_.disqualified) loop_->Post(std::exchange(events_.disqualified, nullptr));
}

bool Server::KnowsItself() const {
  const std::vector<etcdserverpb::Member> members = storage_->member.store->Members();
  return std::any_of(members.begin(), members.end(), [this](const etcdserverpb::Member& member) {
    return member.id() == node_->id().value();
  });
}

void Server::OnMembersChanged() {
  UpdatePeers();
  if (!node_->fenced() && KnowsItself()) KeepMembers();
  TellReady();
}

void Server::KeepMembers() {
  std::vector<InitialMember> members;
  for (const etcdserverpb::Member& member : node_->members().Known()) {
    members.push_back({raft::NodeId(member.id()),
                       member.name(),
                       {member.peerurls().begin(), member.peerurls().end()}});
  }
  last_members_.Keep(std::move(members), [](const absl::Status& status) {
    if (status.ok()) return;
    Log(LogLevel::kWarn, "cannot save the member list in the data directory",
        {{"why", MessageOf(status)}});
  });
}

void Server::OnRemoved() { EndRemoved("its own log"); }

void Server::EndRemoved(std::string_view who_says) {
  if (std::exchange(removed_, true)) return;
  const bool rejoins = !config_.join.empty();
  Log(rejoins ? LogLevel::kWarn : LogLevel::kError,
      rejoins ? "this member was removed from the cluster, and will wait as a spare"
              : "the member has been permanently removed from the cluster and is stopping (to "
                "rejoin, empty "
                "its --data-dir and run etcdctl member add)",
      {{"member", HexId(node_->id())}, {"by", who_says}});
  removal_timer_ = loop_->RunAt(loop_->Now() + kRemovedLinger, [this] {
    removal_timer_ = 0;
    events_.removed();
  });
}

void Server::OnSpaceNews(SpaceNews news) {
  switch (news) {
    case SpaceNews::kDiskShort:
      if (node_->members().IsReplica()) {
        return Log(LogLevel::kWarn,
                   "the disk is nearly full: this read replica is not ready until space is freed");
      }
      return Log(LogLevel::kWarn,
                 "the disk is nearly full: free space before this member falls behind");
    case SpaceNews::kNoMajorityHasSpace:
      return Log(
          LogLevel::kWarn,
          "no majority of the voters has disk space: writes that add data are rejected until "
          "space is freed");
    case SpaceNews::kDiskHasRoom:
      return Log(LogLevel::kInfo, "the disk has space again");
    case SpaceNews::kQuotaReached:
      return Log(LogLevel::kWarn,
                 "the store has reached --quota-backend-bytes: writes that add data are rejected; "
                 "delete keys and compact their revisions");
    case SpaceNews::kQuotaHasRoom:
      return Log(LogLevel::kInfo, "space is available again: cleared this member's NOSPACE alarm");
  }
}

void Server::OnIntegrityNews(IntegrityNews news, raft::NodeId member) {
  switch (news) {
    case IntegrityNews::kDiverged:
      return Log(LogLevel::kError,
                 "a member's state has diverged from the majority: it is quarantined until its "
                 "state is replaced",
                 {{"member", HexId(member)}});
    case IntegrityNews::kDisputed:
      return Log(
          LogLevel::kError,
          "the members' states have diverged and no majority agrees: writes are rejected; compare "
          "the members with etcdctl endpoint hashkv, and replace members until a majority agrees");
    case IntegrityNews::kFenced:
      return Log(LogLevel::kError,
                 "this member is quarantined because its state has diverged or is missing: it does "
                 "not serve data or become leader",
                 {{"member", HexId(member)}});
    case IntegrityNews::kSound:
      OnMembersChanged();  // from a state that can be believed
      return Log(LogLevel::kInfo, "this member's state is healthy again: it has resumed serving",
                 {{"member", HexId(member)}});
  }
}

void Server::OnCorruption(std::string_view line) { Log(LogLevel::kError, line); }

void Server::OnWarning(std::string_view line) { Log(LogLevel::kWarn, line); }

void Server::OnSnapshotNews(std::string_view line) { Log(LogLevel::kInfo, line); }

}  // namespace conclave::server
