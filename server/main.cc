// The program: reads its settings, opens what is on disk, runs the loop until SIGTERM or SIGINT.
// Start-up errors are one line on standard error and exit status 1.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/net/container_limits.h"
#include "base/net/descriptors.h"
#include "base/net/event_loop.h"
#include "base/net/locked_memory.h"
#include "base/net/service_manager.h"
#include "base/posix_clock.h"
#include "base/posix_executor.h"
#include "base/posix_file_system.h"
#include "base/posix_scheduling.h"
#include "base/text.h"
#include "base/version.h"
#include "fmt/format.h"
#include "server/backup/restore/bootstrap_from.h"
#include "server/bootstrap/data_dir.h"
#include "server/bootstrap/srv_discovery.h"
#include "server/bootstrap/srv_records.h"
#include "server/config/command_line.h"
#include "server/config/flags.h"
#include "server/config/same_urls.h"
#include "server/logging/log.h"
#include "server/logging/log_output.h"
#include "server/logging/log_rotation.h"
#include "server/logging/log_session.h"
#include "server/main_signals.h"
#include "server/membership/startup/data_marks.h"
#include "server/membership/startup/join.h"
#include "server/membership/startup/own_host.h"
#include "server/membership/startup/recover_check.h"
#include "server/membership/startup/socket_join_transport.h"
#include "server/membership/startup/waiting_node.h"
#include "server/offline_store.h"
#include "server/security.h"
#include "server/server.h"
#include "server/server_options.h"
#include "server/storage.h"

extern char** environ;

namespace conclave::server {
namespace {

// Disks, above all remote ones, serve many reads in the time of one.
constexpr size_t kDiskReadLanes = 16;

// These have a low priority, so other work keeps most of the CPU time. With only one, concurrent
// lists would leave a core idle.
size_t LongReadLanes(size_t cores) { return std::clamp<size_t>(cores / 4, 2, 4); }

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "%sconclave: %s\n", JournalPrefix(stderr, LogLevel::kError).c_str(),
               std::string(MessageOf(status)).c_str());
  return 1;
}

Environment ReadEnvironment() {
  Environment environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const size_t equals = text.find('=');
    if (equals != std::string::npos) environment[text.substr(0, equals)] = text.substr(equals + 1);
  }
  return environment;
}

uint64_t SeedFromSystem() {
  std::random_device device;
  return (static_cast<uint64_t>(device()) << 32) | device();
}

// Log files are known by their paths, so whoever moves them and says so by SIGHUP, as for other
// services, needs no answer. A member that writes none ends with its terminal.
void OutliveHangUps(const ServerConfig& config) {
  const bool audit_file =
      !config.audit_log.empty() && config.audit_log != "stderr" && config.audit_log != "journal";
  if (audit_file || std::any_of(config.log_outputs.begin(), config.log_outputs.end(), IsLogFile)) {
    std::signal(SIGHUP, SIG_IGN);
  }
}

absl::StatusOr<LogOptions> LogOptionsOf(const ServerConfig& config) {
  LogOptions options;
  options.level = ParseLogLevel(config.log_level).value_or(LogLevel::kInfo);
  options.json = config.log_format == "json";
  options.outputs = config.log_outputs;
  if (config.enable_log_rotation) {
    const absl::StatusOr<LogRotation> rotation = ParseLogRotation(config.log_rotation_config_json);
    if (!rotation.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("--log-rotation-config-json: {}", MessageOf(rotation.status())));
    }
    options.rotation = *rotation;
  }
  return options;
}

// A configuration file replaces all variables, including the data directory that a service sets.
absl::Status CheckNoDataLeftBehind(FileSystem& file_system, const ServerConfig& config,
                                   const Environment& environment) {
  const auto variable = environment.find("ETCD_DATA_DIR");
  if (variable == environment.end() || variable->second.empty() || config.IsGiven("data-dir") ||
      DataDir::HasMember(file_system, config)) {
    return absl::OkStatus();
  }
  ServerConfig previous = config;
  previous.data_dir = variable->second;
  if (!DataDir::HasMember(file_system, previous)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("--config-file: the file overrides ETCD_DATA_DIR, so this member would start "
                  "without its data; add \"data-dir: {}\" and the member's name to the file",
                  previous.data_dir));
}

// --discovery-srv. A member that has data knows the others from there.
absl::Status TakeDiscoveredMembers(FileSystem& file_system, ServerConfig& config) {
  if (config.discovery_srv.empty() || DataDir::HasMember(file_system, config)) {
    return absl::OkStatus();
  }
  Log(LogLevel::kInfo, "looking up the members in DNS", {{"domain", config.discovery_srv}});
  HostNames names;
  absl::StatusOr<std::vector<ClusterMember>> members = DiscoverCluster(
      config, [](const std::string& name) { return AskForSrvRecords(name); }, names);
  if (!members.ok()) return members.status();
  config.initial_cluster = *std::move(members);
  Log(LogLevel::kInfo, "found the members in DNS",
      {{"members", FormatInitialCluster(config.initial_cluster)}});
  return absl::OkStatus();
}

// Those on which the server does what may wait for a disk, or takes long.
class ServerThreads {
 public:
  explicit ServerThreads(EventLoop* loop)
      : lanes_{.loop = loop,
               .executors = {.main = loop,
                             .background = &background_,
                             .extra_reads = &reads_beside_,
                             .peer_reads = &peer_reads_},
               .passwords = &passwords_} {
    AddReaders(LongReadLanes(UsableCores()), "reads", Scheduling::kYielding,
               lanes_.executors.reads);
    AddReaders(kDiskReadLanes, "disk-read", Scheduling::kUsual, lanes_.executors.disk_reads);
  }
  const ServerLanes& lanes() const { return lanes_; }

 private:
  void AddReaders(size_t count, const char* name, Scheduling scheduling,
                  std::vector<Executor*>& to) {
    for (size_t i = 0; i < count; ++i) {
      to.push_back(readers_.emplace_back(std::make_unique<PosixExecutor>(name, scheduling)).get());
    }
  }

  PosixExecutor background_{"background"};
  std::vector<std::unique_ptr<PosixExecutor>> readers_;
  PosixExecutor reads_beside_{"reads-beside"};  // for one at a time, which the others can bear
  PosixExecutor peer_reads_{"peer-reads"};
  PosixExecutor passwords_{"passwords", Scheduling::kYielding};
  ServerLanes lanes_;
};

// One run of a member, from opening its data directory until it stops.
class MemberRun {
 public:
  MemberRun(const ServerConfig& config, const Environment& environment, StopOnSignal* signals)
      : config_(config),
        signals_(signals),
        file_system_({.sync = !config.unsafe_no_fsync}),
        service_manager_(environment, &loop_,
                         [](std::string_view line) { Log(LogLevel::kWarn, line); }) {
    signals_->Attach(&loop_, [this] { Stop(Next::kExit); });
  }
  ~MemberRun() { signals_->Detach(); }
  MemberRun(const MemberRun&) = delete;
  MemberRun& operator=(const MemberRun&) = delete;

  // Returns an error, which is one line for the user, if the member cannot start.
  absl::Status Run() {
    const absl::StatusOr<std::unique_ptr<ServerSecurity>> security =
        ServerSecurity::Make(config_, &clock_, file_system_);
    if (!security.ok()) return security.status();
    absl::StatusOr<Storage> storage = Open(**security);
    loop_.RunTurn(Duration::zero());  // opening may have taken long: time starts now
    if (stopping_) {
      Log(LogLevel::kInfo, "stopped before it served clients");
      return absl::OkStatus();
    }
    if (!storage.ok()) return storage.status();
    for (const std::string& note : storage->notes) Log(LogLevel::kWarn, note);
    if (!storage->removed) return CheckAndServe(*storage, **security);
    next_ = Next::kRejoin;
    return absl::OkStatus();
  }

  enum class Next : uint8_t {
    kExit,
    kRestart,
    kRejoin,  // as a node without data
  };
  // Returns what the process does after this run.
  Next next() const { return next_; }

 private:
  // A node may wait forever, so the service manager must not wait for it.
  WaitingOptions WaitingOptionsOf(ServerSecurity& security) {
    const auto vitals = [this, &security] {
      conclavepb::MemberVitals own;
      AddTlsVitals(security.expiry(), !config_.certs_dir.empty(), own);
      return own.SerializeAsString();
    };
    return {.seed = SeedFromSystem(),
            .peer_security = security.peers(),
            .client_security = security.clients(),
            .metrics_security = security.metrics(),
            .check_files = [this] { return CheckMemberFiles(config_, file_system_, &clock_); },
            .vitals = vitals,
            .add_metrics = std::bind_front(AddTlsMetricsOf, std::cref(security.expiry())),
            .listening = [this] { NotifyReady(); },
            .stop_wanted = [this] { return stopping_; }};
  }

  absl::StatusOr<Storage> Open(ServerSecurity& security) {
    JoinOptions join;
    join.seed = seed_;
    join.stop_wanted = [this] { return stopping_; };
    join.security = security.peers();
    absl::StatusOr<Identity> admitted;
    if (!config_.join.empty() && !DataDir::HasMember(file_system_, config_)) {
      admitted = WaitForCluster(config_, file_system_, &loop_, WaitingOptionsOf(security));
      if (!admitted.ok()) return admitted.status();
    }
    const auto of_new = [&] {
      return config_.join.empty() ? IdentityOfNewMember(config_, &loop_, join) : admitted;
    };
    const auto of_misled = [&](const Identity& made_as) {
      return IdentityOfMisledMember(config_, made_as, &loop_, join);
    };
    const auto check_recovery = [&](const Storage& storage) {
      SocketJoinTransport transport(&loop_, security.peers(), config_);
      Log(LogLevel::kInfo, "--recover: checking the other members, and their addresses in DNS");
      return CheckRecovery(config_, *storage.data_dir, storage.member, transport, loop_);
    };
    if (config_.force_new_cluster) {
      Log(LogLevel::kInfo, "--force-new-cluster: looking up this member's address in DNS");
    }
    return OpenStorage(file_system_, config_,
                       {.of_new = of_new, .of_misled = of_misled, .check_recovery = check_recovery},
                       &loop_, seed_);
  }

  absl::Status CheckAndServe(Storage& storage, ServerSecurity& security) {
    const uint64_t cluster_id = storage.data_dir->identity().cluster_id;
    if (HasDataMark(file_system_, config_, cluster_id, DataMark::kRolledBack))
      return RejectRolledBack();
    SocketJoinTransport transport(&loop_, security.peers(), config_);
    MemberLocator locator({.config = &config_,
                           .data_dir = storage.data_dir.get(),
                           .storage = &storage.member,
                           .executor = &loop_,
                           .transport = &transport,
                           .instance = SeedFromSystem()});
    const absl::Status status =
        WaitUntilMayStart(config_, locator, &loop_, WaitingOptionsOf(security));
    if (stopping_) return absl::OkStatus();
    if (locator.removed()) next_ = Next::kRejoin;
    return status.ok() && !locator.removed() ? Serve(storage, security, locator) : status;
  }

  absl::Status RejectRolledBack() {
    const std::string problem = fmt::format(
        "this member has lost log entries that it acknowledged to the leader, so {} was rolled "
        "back to an older copy, or wiped",
        config_.data_dir);
    if (config_.join.empty()) {
      return absl::DataLossError(
          problem +
          "; remove this member from the cluster, empty that directory and add the member again");
    }
    Log(LogLevel::kError, problem + "; this node will rejoin as a new member");
    next_ = Next::kRejoin;
    return absl::OkStatus();
  }

  absl::Status Serve(Storage& storage, ServerSecurity& security, MemberLocator& locator) {
    // Before the server, so that they end after it, and after the storage that is flushed in the
    // background.
    const ServerThreads threads(&loop_);
    const auto ready = [this, background = threads.lanes().executors.background] {
      background->Post([this] { MarkSlowClock(file_system_, config_); });
      NotifyReady();
    };
    absl::StatusOr<std::unique_ptr<Server>> server = Server::Start(
        config_, threads.lanes(), &clock_, &storage, &security, &locator, seed_,
        {.ready = ready,
         .removed = [this] { Stop(config_.join.empty() ? Next::kExit : Next::kRejoin); },
         .disqualified = [this] { Stop(Next::kRestart); }});
    if (!server.ok()) return server.status();
    running_ = server->get();
    if (!ready_) {
      service_manager_.Starting([this] { return running_->IsCatchingUp(); },
                                /*ready_without_quorum=*/!config_.join.empty());
    }
    ScheduleThisThread(Scheduling::kPrompt);
    loop_.Run();
    running_ = nullptr;
    server->reset();
    storage.member.engine->StopWaitingForSpace();
    storage.member.engine->Flush();  // the next start replays nothing
    Log(LogLevel::kInfo, "stopped");
    return absl::OkStatus();
  }

  void NotifyReady() {
    if (!std::exchange(ready_, true)) service_manager_.Ready();
  }

  void Stop(Next next) {
    next_ = std::max(next_, next);
    if (std::exchange(stopping_, true)) return;
    Log(LogLevel::kInfo, "stopping");
    if (next_ == Next::kExit) service_manager_.Stopping();
    if (running_ != nullptr) running_->Stop([this] { loop_.Stop(); });
  }

  const ServerConfig& config_;
  StopOnSignal* const signals_;
  const uint64_t seed_ = SeedFromSystem();
  PosixClock clock_;
  EventLoop loop_{&clock_};
  PosixFileSystem file_system_;
  ServiceManager service_manager_;
  Server* running_ = nullptr;
  bool ready_ = false;
  bool stopping_ = false;
  Next next_ = Next::kExit;
};

// With --join, a member that was removed or rolled back starts over as a node without data.
absl::Status Serve(const ServerConfig& config, const Environment& environment,
                   StopOnSignal& signals) {
  while (!signals.received()) {
    {
      MemberRun run(config, environment, &signals);
      if (absl::Status status = run.Run(); !status.ok()) return status;
      if (run.next() == MemberRun::Next::kExit) break;
      if (run.next() == MemberRun::Next::kRestart) continue;
    }
    PosixFileSystem file_system;
    if (absl::Status status = DataDir::MoveAside(file_system, config); !status.ok()) return status;
    Log(LogLevel::kWarn, "moved the removed member's data aside until this node has rejoined",
        {{"to", config.data_dir + "/removed"}});
  }
  return absl::OkStatus();
}

int Main(const std::vector<std::string>& arguments) {
  ExitOnSignalAsInit();  // parsing the flags can wait for DNS
  const Environment environment = ReadEnvironment();
  PosixFileSystem file_system;
  absl::StatusOr<ParseOutcome> parsed = ParseCommandLine(
      arguments, environment, [&](const std::string& path) { return ReadFile(file_system, path); },
      std::bind_front(FindOwnHost, std::ref(file_system)));
  if (!parsed.ok()) return Fail(parsed.status());
  if (!parsed->print.empty()) {
    std::fputs(parsed->print.c_str(), stdout);
    return 0;
  }
  if (parsed->config.bootstrap_dry_run) {
    const absl::Status status = PrintBootstrapSource(parsed->config, file_system);
    return status.ok() ? 0 : Fail(status);
  }
  if (absl::Status status = CheckNoDataLeftBehind(file_system, parsed->config, environment);
      !status.ok()) {
    return Fail(status);
  }
  StopOnSignal signals;
  std::signal(SIGPIPE, SIG_IGN);
  RaiseDescriptorLimit();
  OutliveHangUps(parsed->config);
  if (absl::Status status = parsed->config.memory_mlock ? LockMemory() : absl::OkStatus();
      !status.ok()) {
    return Fail(status);
  }
  const absl::StatusOr<LogOptions> log_options = LogOptionsOf(parsed->config);
  if (!log_options.ok()) return Fail(log_options.status());
  const absl::StatusOr<std::unique_ptr<LogSession>> log = LogSession::Start(*log_options);
  if (!log.ok()) return Fail(log.status());
  Log(LogLevel::kInfo, "starting Conclave",
      {{"version", ConclaveVersion()}, {"commit", ConclaveCommit()}});
  for (const std::string& warning : parsed->warnings) Log(LogLevel::kWarn, warning);
  absl::Status result = TakeDiscoveredMembers(file_system, parsed->config);
  ListenOnIpv6IfNeeded(parsed->config);
  WarnIfBootstrapIgnored(parsed->config, file_system);
  if (result.ok()) result = Serve(parsed->config, environment, signals);
  if (result.ok()) return 0;
  (*log)->Flush(Seconds(1));  // so that the error is the last line
  return Fail(result);
}

}  // namespace
}  // namespace conclave::server

int main(int argc, char** argv) {
  conclave::server::ReportCrashes(argv[0]);
  return conclave::server::Main(std::vector<std::string>(argv + 1, argv + argc));
}
