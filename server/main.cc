// The program: reads its settings, opens what is on disk, runs the loop until SIGTERM or SIGINT.
// Start-up errors are one line on standard error and exit status 1.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fmt/format.h"
#include "raft/base/posix_clock.h"
#include "raft/base/posix_executor.h"
#include "raft/base/posix_file_system.h"
#include "raft/base/posix_scheduling.h"
#include "raft/base/text.h"
#include "server/bootstrap/data_dir.h"
#include "server/bootstrap/srv_discovery.h"
#include "server/bootstrap/srv_records.h"
#include "server/config/command_line.h"
#include "server/config/flags.h"
#include "server/config/same_urls.h"
#include "server/join.h"
#include "server/logging/log.h"
#include "server/logging/log_output.h"
#include "server/logging/log_rotation.h"
#include "server/logging/log_session.h"
#include "server/net/descriptors.h"
#include "server/net/event_loop.h"
#include "server/net/locked_memory.h"
#include "server/net/service_manager.h"
#include "server/security.h"
#include "server/server.h"
#include "server/storage.h"

extern char** environ;

namespace conclave::server {
namespace {

// Disks, above all remote ones, serve many reads in the time of one.
constexpr size_t kDiskReadLanes = 16;

// These need the processor: the others' work keeps most of the cores.
size_t LongReadLanes(size_t cores) { return std::clamp<size_t>(cores / 4, 1, 4); }

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "conclave: %s\n", std::string(MessageOf(status)).c_str());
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

sigset_t StopSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

// In every thread that is started from now on as well, so that only StopOnSignal gets them.
void BlockStopSignals() {
  const sigset_t signals = StopSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

// Runs `stop` on the lane on SIGTERM or SIGINT, to end cleanly. A second one ends the process at
// once, as does the first when this is gone already.
class StopOnSignal {
 public:
  StopOnSignal(Executor* lane, Task stop) : shared_(std::make_shared<Shared>()) {
    shared_->lane = lane;
    shared_->stop = std::move(stop);
    std::thread([shared = shared_] { Wait(*shared); }).detach();
  }
  ~StopOnSignal() {
    const std::lock_guard<std::mutex> lock(shared_->mutex);
    shared_->lane = nullptr;
  }
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;

 private:
  struct Shared {
    std::mutex mutex;
    Executor* lane = nullptr;  // guarded by mutex
    Task stop;                 // likewise
  };

  static void Wait(Shared& shared) {
    const sigset_t signals = StopSignals();
    int signal = 0;
    sigwait(&signals, &signal);
    {
      const std::lock_guard<std::mutex> lock(shared.mutex);
      if (shared.lane == nullptr) std::_Exit(128 + signal);
      shared.lane->Post(std::move(shared.stop));
    }
    sigwait(&signals, &signal);
    std::_Exit(128 + signal);
  }

  const std::shared_ptr<Shared> shared_;
};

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
      : lanes_{
            .loop = loop,
            .executors = {.main = loop, .background = &background_, .extra_reads = &reads_beside_},
            .passwords = &passwords_} {
    AddReaders(LongReadLanes(std::thread::hardware_concurrency()), "reads", Scheduling::kYielding,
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
  PosixExecutor passwords_{"passwords", Scheduling::kYielding};
  ServerLanes lanes_;
};

int Serve(const ServerConfig& config, const Environment& environment) {
  PosixClock clock;
  EventLoop loop(&clock);
  PosixFileSystem file_system({.sync = !config.unsafe_no_fsync});
  ServiceManager service_manager(environment, &loop,
                                 [](std::string_view line) { Log(LogLevel::kWarn, line); });
  Server* running = nullptr;
  bool stopping = false;
  const auto stop = [&] {
    if (std::exchange(stopping, true)) return;
    Log(LogLevel::kInfo, "stopping");
    service_manager.Stopping();
    if (running != nullptr) running->Stop([&] { loop.Stop(); });
  };
  const StopOnSignal stop_on_signal(&loop, stop);

  const absl::StatusOr<std::unique_ptr<ServerSecurity>> security =
      ServerSecurity::Make(config, &clock, file_system);
  if (!security.ok()) return Fail(security.status());

  JoinOptions join;
  join.seed = SeedFromSystem();
  join.stop_wanted = [&] { return stopping; };
  join.security = (*security)->peers();
  absl::StatusOr<Storage> storage =
      OpenStorage(file_system, config,
                  {.of_new = [&] { return IdentityOfNewMember(config, &loop, join); },
                   .of_misled =
                       [&](const Identity& made_as) {
                         return IdentityOfMisledMember(config, made_as, &loop, join);
                       }},
                  &loop, join.seed);
  loop.RunTurn(Duration::zero());  // opening may have taken long: time starts now
  if (stopping) {
    Log(LogLevel::kInfo, "stopped before it served clients");
    return 0;
  }
  if (!storage.ok()) return Fail(storage.status());
  for (const std::string& note : storage->notes) Log(LogLevel::kWarn, note);

  // Before the server, so that they end after it, and after the storage that is flushed in the
  // background.
  const ServerThreads threads(&loop);
  absl::StatusOr<std::unique_ptr<Server>> server =
      Server::Start(config, threads.lanes(), &clock, &*storage, security->get(), join.seed,
                    {.ready = [&] { service_manager.Ready(); }, .stop_wanted = stop});
  if (!server.ok()) return Fail(server.status());
  running = server->get();
  service_manager.Starting([running] { return running->IsCatchingUp(); });
  ScheduleThisThread(Scheduling::kPrompt);
  loop.Run();
  running = nullptr;
  server->reset();
  storage->member.engine->StopWaitingForSpace();
  storage->member.engine->Flush();  // the next start replays nothing
  Log(LogLevel::kInfo, "stopped");
  return 0;
}

int Main(const std::vector<std::string>& arguments) {
  const Environment environment = ReadEnvironment();
  PosixFileSystem file_system;
  absl::StatusOr<ParseOutcome> parsed = ParseCommandLine(
      arguments, environment, [&](const std::string& path) { return ReadFile(file_system, path); });
  if (!parsed.ok()) return Fail(parsed.status());
  if (!parsed->print.empty()) {
    std::fputs(parsed->print.c_str(), stdout);
    return 0;
  }
  BlockStopSignals();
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
  for (const std::string& warning : parsed->warnings) Log(LogLevel::kWarn, warning);
  if (absl::Status status = TakeDiscoveredMembers(file_system, parsed->config); !status.ok()) {
    return Fail(status);
  }
  return Serve(parsed->config, environment);
}

}  // namespace
}  // namespace conclave::server

int main(int argc, char** argv) {
  return conclave::server::Main(std::vector<std::string>(argv + 1, argv + argc));
}
