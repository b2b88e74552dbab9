// Dynamic configuration (client/config): services that read one, die and start again; operators who
// publish, some of them in stages that they or the cluster advance; and somebody who changes it by
// hand, now and then to what its schema forbids.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_file_system.h"
#include "conclave/config.h"
#include "conclave/config_store.h"
#include "jepsen-style-tests/checker/config_rules.h"
#include "jepsen-style-tests/workload/later.h"
#include "jepsen-style-tests/workload/library_process.h"
#include "jepsen-style-tests/workload/portable_workloads.h"
#include "kvstore/proto/rollout.pb.h"

namespace conclave::sim {

namespace {

using nlohmann::json;

constexpr char kLayer[] = "eu";
constexpr char kSchema[] = R"({"properties": {"n": {"minimum": 0}}})";
constexpr uint64_t kPublicationsMin = 3;
constexpr uint64_t kObservationsMin = 3;
// How long a conductor goes on at most.
constexpr Duration kConductMax = Seconds(20);
// Until the cluster has ended or stopped its rollout, once nothing is broken any more.
constexpr int kClusterRolloutSecondsMax = 60;
// Until all services have the last version, once nothing is broken any more.
constexpr Duration kRest = Seconds(20);

// A configuration's name has no slashes.
std::string NameOn(const Site& site) {
  std::string name = site.root() + "shop";
  std::ranges::replace(name, '/', '-');
  return name;
}

// GCC 12 cannot make lists of values within a coroutine.
internal::ConfigRequest RequestFor(const std::string& name, std::string instance) {
  return conclave::Config<json>::RequestOf(
      name, {.layers = {kLayer}, .instance = std::move(instance), .cache_dir = "cache"});
}
std::string DocumentOf(int64_t n) { return json({{"n", n}}).dump(); }
std::map<std::string, std::optional<std::string>> TextsOf(const std::string& name,
                                                          const std::string& text, bool layer) {
  if (!layer) return {{name, text}};
  return {{name, text}, {name + "@" + kLayer, json({{"eu", text}}).dump()}};
}
// No instance matches the label of a `mistyped` rollout.
ConfigChange ChangeOf(int64_t based_on, bool staged, bool mistyped) {
  ConfigChange change{.author = "operator", .reason = "test", .based_on = based_on};
  if (staged) {
    change.steps =
        ConfigSteps{.percent = {30, 60}, .bake = std::chrono::seconds(1), .fail_percent = 50};
    if (mistyped) change.steps->only.emplace("region", "nowhere");
  }
  return change;
}
ConfigRolloutOptions Forced() { return {.force = true}; }
std::string HandOverRequest(const std::string& name) {
  conclavepb::ConfigurationResumeRequest request;
  request.set_name(name);
  request.set_wait_ms(3000);
  return request.SerializeAsString();
}

class ConfigWorkload : public Workload {
 public:
  ConfigWorkload(Site* site, History* history, Random random, ProcessMaker new_process)
      : Workload("config", site, history, random),
        name_(NameOn(*site)),
        new_process_(std::move(new_process)) {
    history_.name = name_;
  }

  void Start() override {
    SpawnClients(&ConfigWorkload::Operator);
    for (size_t i = 0; i < kServices; ++i) {
      services_.push_back(std::make_shared<Service>());
      Spawn(Serve(services_.back(), NewSession()));
    }
    if (random().OneIn(2)) Spawn(HandWorker(NewSession()));
  }
  bool Enough() const override {
    return history_.publications.size() >= kPublicationsMin &&
           history_.observations.size() >= kObservationsMin;
  }
  Co<void> FinalReads(Session& session) override;
  std::vector<checker::Report> Check() override {
    return {checker::CheckConfigs(
        history_, site().events(),
        {.observations_min = kObservationsMin, .publications_min = kPublicationsMin})};
  }

 private:
  static constexpr size_t kServices = 3;

  // One program on one machine: a process after the other.
  struct Service {
    // Stays the same when the final reads restart it. Readers that share a name write warnings.
    std::string instance;
    MemoryFileSystem disk;
    std::unique_ptr<LibraryProcess> process;
    size_t members = 0;  // the first so many are the endpoints that the process was given
    size_t killed = 0;   // processes
    std::optional<conclave::Config<json>> config;
  };

  // They keep the service, whose clients they wait for.
  Co<void> Serve(std::shared_ptr<Service> service, Session& session);
  Co<void> Open(std::shared_ptr<Service> service, Session& session);
  // All members that it knows may have been replaced since. A removed member may still run.
  bool CanReachAnybody(const Service& service);
  std::unique_ptr<LibraryProcess> NewProcess(Session& session, FileSystem* disk) {
    return new_process_({.random = Random(session.random().Next()), .disk = disk});
  }
  void Observe(const Service& service, bool at_rest);
  Co<void> Operator(Session& session);
  Co<void> Change(Session& session, conclave::Client client);
  // Returns false if the cluster keeps a rollout for too long.
  Co<bool> AwaitClusterRollout(Session& session);
  // Declares the keys that the leader writes for a rollout, without a request of a client.
  void ShareKeysWithCluster();
  Co<void> HandWorker(Session& session);

  const std::string name_;
  const ProcessMaker new_process_;
  std::vector<std::shared_ptr<Service>> services_;
  bool has_schema_ = false;
  // The cluster may have got a rollout. Only a simulated history has the key that shows its end.
  bool handed_over_ = false;
  checker::ConfigHistory& history_ = evidence().config;
};

// ---- Services. ----

bool ConfigWorkload::CanReachAnybody(const Service& service) {
  return std::ranges::any_of(site().Serving(), [&](size_t position) {
    return position < service.members && site().IsUp(position);
  });
}

Co<void> ConfigWorkload::Open(std::shared_ptr<Service> service, Session& session) {
  service->members = site().size();
  service->process = NewProcess(session, &service->disk);
  Future<internal::ConfigHandle> open = internal::ConfigHandle::Open(
      service->process->NewClient(), RequestFor(name_, service->instance));
  absl::StatusOr<internal::ConfigHandle> opened = co_await open;
  if (opened.ok()) service->config.emplace(*std::move(opened));
}

void ConfigWorkload::Observe(const Service& service, bool at_rest) {
  const ConfigState state = service.config->state();
  history_.observations.push_back({.process = service.process->end(),
                                   .revision = state.revision,
                                   .value = service.config->Get()->dump(),
                                   .layer = kLayer,
                                   .at_rest = at_rest,
                                   .has_refused = state.refused.has_value(),
                                   .processes_died = service.killed >= 2,
                                   .at_ns = site().NowNs()});
}

Co<void> ConfigWorkload::Serve(std::shared_ptr<Service> service, Session& session) {
  service->instance = std::to_string(session.client());
  while (loading()) {
    if (!service->config.has_value()) {
      service->process.reset();
      Co<void> open = Open(service, session);
      co_await open;
    }
    co_await Think(session);
    if (!service->config.has_value()) continue;
    Observe(*service, /*at_rest=*/false);
    if (!session.random().OneIn(10)) continue;
    // Some vanish, others end in good order.
    if (session.random().OneIn(2)) {
      service->process->Kill();
      ++service->killed;
    }
    service->config.reset();
    co_await session.SleepUpTo(Seconds(2));
  }
}

// ---- Operators. ----

void ConfigWorkload::ShareKeysWithCluster() {
  for (const char* prefix : {"conclave.rollout/config.stage/", "config/", "config.stage/",
                             "config.log/", "config.conductor/"}) {
    history().AddSharedKeys(prefix + name_);
  }
}

Co<void> ConfigWorkload::Change(Session& session, conclave::Client client) {
  const ConfigStore store(client);
  Future<ConfigContents> read = store.Read(name_);
  const absl::StatusOr<ConfigContents> now = co_await read;
  if (!now.ok() && !absl::IsNotFound(now.status())) co_return;
  const std::string text = DocumentOf(static_cast<int64_t>(session.UniqueNumber()));
  const int64_t based_on = now.ok() ? now->revision : 0;
  const bool staged = now.ok() && session.random().OneIn(4);
  const bool mistyped = staged && session.random().OneIn(4);
  const int64_t called_ns = site().NowNs();
  Future<std::map<std::string, int64_t>> publish = store.Publish(
      TextsOf(name_, text, session.random().OneIn(2)), ChangeOf(based_on, staged, mistyped));
  const absl::StatusOr<std::map<std::string, int64_t>> published = co_await publish;
  // A first publish can only be checked for its effect, which the simulator's oracle does already.
  if (published.ok() && (based_on != 0 || !site().is_simulated())) {
    history_.publications.push_back({.process = session.client(),
                                     .based_on = based_on,
                                     .text = text,
                                     .called_ns = called_ns,
                                     .returned_ns = site().NowNs(),
                                     .at_once = !staged});
  }
  if (!staged && !(now.ok() && now->stage.has_value())) co_return;
  if (site().is_simulated() && session.random().OneIn(2)) {
    if (!std::exchange(handed_over_, true)) ShareKeysWithCluster();
    Future<std::string> hand_over =
        client.Call("/conclavepb.Rollouts/Resume", HandOverRequest(name_));
    const absl::StatusOr<std::string> handed_over = co_await hand_over;
    if (handed_over.ok()) {
      co_await session.SleepUpTo(Seconds(5));
      co_return;
    }
  }
  // Whoever has begun it, or a successor.
  Future<std::string> conduct = store.Conduct(name_);
  const Later give_up(site(), kConductMax, [&conduct] { conduct.Cancel(); });
  const absl::StatusOr<std::string> outcome = co_await conduct;
  if (!absl::IsFailedPrecondition(outcome.status())) co_return;
  // It has stopped for lack of evidence, and would block all later changes.
  Future<std::string> force = store.RunRollout(name_, Forced());
  const Later give_up_force(site(), kConductMax, [&force] { force.Cancel(); });
  static_cast<void>(co_await force);
}

Co<void> ConfigWorkload::Operator(Session& session) {
  while (loading()) {
    const std::unique_ptr<LibraryProcess> process = NewProcess(session, nullptr);
    const conclave::Client client = process->NewClient();
    const ConfigStore store(client);
    if (!has_schema_) {
      Future<void> set = store.SetSchema(name_, kSchema);
      const absl::Status done = co_await set;
      co_await session.Sleep(Duration::zero());  // the process must not end within its own task
      has_schema_ |= done.ok();
      if (!has_schema_) continue;
    }
    for (uint64_t changes = session.random().Between(1, 5); changes > 0 && loading(); --changes) {
      Co<void> change = Change(session, client);
      co_await change;
      co_await Think(session);
    }
    if (session.random().OneIn(3)) process->Kill();
  }
}

Co<void> ConfigWorkload::HandWorker(Session& session) {
  while (loading()) {
    co_await session.SleepUpTo(Seconds(10));
    if (!has_schema_) continue;
    const int64_t n = session.random().OneIn(2) ? -1 : static_cast<int64_t>(session.UniqueNumber());
    std::string key = "config/" + name_ + (session.random().OneIn(3) ? "@eu" : "");
    co_await session.Put(std::move(key), DocumentOf(n));
  }
}

// ---- The end. ----

Co<bool> ConfigWorkload::AwaitClusterRollout(Session& session) {
  for (int seconds = 0; seconds < kClusterRolloutSecondsMax; ++seconds) {
    const auto record = co_await session.Get("conclave.rollout/config.stage/" + name_);
    if (record.ok() && record.response.kvs().empty()) co_return true;
    const auto stage = co_await session.Get("config.stage/" + name_);
    if (stage.ok() && !stage.response.kvs().empty() &&
        json::parse(stage.response.kvs(0).value()).contains("stopped")) {
      co_return true;
    }
    co_await session.Sleep(Seconds(1));
  }
  co_return false;
}

Co<void> ConfigWorkload::FinalReads(Session& session) {
  bool ended = true;
  if (handed_over_) {
    Co<bool> wait = AwaitClusterRollout(session);
    ended = co_await wait;
  }
  // No controller runs any more. A rollout that is stuck in the cluster is left for the checker.
  while (ended) {
    const auto deleted = co_await session.Delete("config.stage/" + name_);
    if (deleted.ok()) break;
  }
  for (const std::shared_ptr<Service>& service : services_) {
    if (service->config.has_value()) continue;
    service->process.reset();
    Co<void> open = Open(service, session);
    co_await open;
  }
  co_await session.Sleep(kRest);
  for (const std::shared_ptr<Service>& service : services_) {
    if (service->config.has_value() && CanReachAnybody(*service)) {
      Observe(*service, /*at_rest=*/true);
    }
  }
}

}  // namespace

std::unique_ptr<Workload> MakeConfig(Site* site, History* history, Random random,
                                     ProcessMaker new_process) {
  return std::make_unique<ConfigWorkload>(site, history, random, std::move(new_process));
}

}  // namespace conclave::sim
