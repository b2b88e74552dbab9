// The workload `deployment`: the cluster rolls out one version while its readers are deployed,
// scaled down and recycled. A good version must come into force, and a bad one must not.
#include <algorithm>
#include <chrono>
#include <map>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/store/exits.h"
#include "client/documents/store/stage_choice.h"
#include "conclave/config_store.h"
#include "jepsen-style-tests/checker/deployment_rules.h"
#include "jepsen-style-tests/workload/all_workloads.h"
#include "jepsen-style-tests/workload/client_process.h"
#include "jepsen-style-tests/workload/config_fleet.h"
#include "kvstore/proto/rollout.pb.h"

namespace conclave::sim {
namespace {

using checker::VersionEffect;

constexpr char kDeployed[] = "deployed";
constexpr char kOldText[] = R"({"n":1})";
constexpr char kStagedText[] = R"({"n":2})";
constexpr int kFirstStagePercent = 20;
constexpr std::chrono::seconds kBake(15);
constexpr Duration kPoll = Milliseconds(200);
// The time that a bad version gets to spread, and that a rollout gets to end in a healthy cluster.
constexpr Duration kSpreadTime = Seconds(40);
constexpr int kOutcomeSecondsMax = 45;
// Until the leases of killed readers have expired.
constexpr Duration kQuietTime = Seconds(12);

struct Scenario {
  FleetOptions fleet = {};
  uint64_t deployments = 0;
  bool surge = false;  // a new instance starts before the old one stops
  bool scales_down = false;
  bool recycles_workers = false;
};

Scenario DrawScenario(Random& random) {
  Scenario scenario{.fleet = {.configuration = kDeployed}};
  FleetOptions& fleet = scenario.fleet;
  fleet.machines = random.OneIn(5) ? 1 : random.Between(2, 8);
  fleet.checked = random.OneIn(2) ? random.Between(1, fleet.machines) : 0;
  fleet.service = "service" + std::to_string(random.Below(1000)) + "-";
  fleet.fresh_names = random.OneIn(2);
  scenario.surge = random.OneIn(2);
  if (random.OneIn(2)) {
    scenario.deployments = fleet.machines == 1 ? 3 : random.Between(1, 3);
    scenario.scales_down = fleet.machines > 2 && fleet.checked == 0 && random.OneIn(2);
    // A worker that starts while its instance stops counts as one more early exit, so that quick
    // deployments of one machine would look like a crash loop.
    scenario.recycles_workers =
        (scenario.deployments == 1 || fleet.machines == 1) && random.OneIn(2);
    return scenario;
  }
  scenario.deployments = random.OneIn(3) ? 1 : 0;
  fleet.effect = static_cast<VersionEffect>(random.Between(1, 4));
  if (fleet.effect == VersionEffect::kFailsCheck) fleet.checked = random.Between(1, 2);
  fleet.lifetime = fleet.effect == VersionEffect::kExitsLate
                       ? config::kEarlyExit + Seconds(2)
                       : Milliseconds(static_cast<int64_t>(random.Between(0, 3000)));
  fleet.supervised = !random.OneIn(3);
  fleet.restart_delay = Milliseconds(random.OneIn(2) ? 100 : 3000);
  return scenario;
}

// GCC 12 cannot make lists of values within a coroutine.
Future<std::map<std::string, int64_t>> PublishDeployed(const ConfigStore& store, bool staged) {
  if (!staged) return store.Publish({{kDeployed, kOldText}}, {});
  return store.Publish({{kDeployed, kStagedText}},
                       {.steps = ConfigSteps{.percent = {kFirstStagePercent, 60}, .bake = kBake}});
}

std::string ResumeWithoutLimit() {
  conclavepb::ConfigurationResumeRequest request;
  request.set_name(kDeployed);
  return request.SerializeAsString();
}

class DeploymentWorkload : public SimulatedWorkload {
 public:
  DeploymentWorkload(World* world, History* history, Random drawn)
      : SimulatedWorkload("deployment", world, history, drawn),
        scenario_(DrawScenario(random())),
        operator_(world, history->NextClient(), Random(random().Next()), {}, history),
        client_(operator_.NewClient()),
        fleet_(world, SimulatedProcesses(world, history), Random(random().Next()), scenario_.fleet),
        machines_(scenario_.fleet.machines) {
    std::iota(machines_.begin(), machines_.end(), 0);
    for (const char* prefix : {"conclave.rollout/config.stage/", "config/", "config.stage/",
                               "config.log/", "config.conductor/"}) {
      history->AddSharedKeys(std::string(prefix) + kDeployed);
    }
  }

  void Start() override { Spawn(Operate(NewSession())); }
  bool Enough() const override { return finished_; }
  Co<void> FinalReads(Session& session) override;
  std::vector<checker::Report> Check() override { return {report_}; }

 private:
  Co<void> Operate(Session& session);
  // Starts the fleet, and hands a rollout to the cluster. Retries until that has succeeded.
  Co<void> BeginRollout(Session& session);
  Co<void> Deploy(Session& session);
  // Returns once an instance reports that it has applied the staged version, or the rollout ends.
  Co<void> AwaitCanary(Session& session);
  Co<void> RecycleWorkers(Session& session);
  checker::Report CheckOutcome() const;
  bool IsGood() const { return scenario_.fleet.effect == VersionEffect::kNone; }

  const Scenario scenario_;
  ClientProcess operator_;
  const conclave::Client client_;
  ConfigFleet fleet_;
  std::vector<size_t> machines_;  // that are in service
  bool finished_ = false;
  checker::Report report_;
};

Co<void> DeploymentWorkload::BeginRollout(Session& session) {
  const ConfigStore store(client_);
  for (const size_t machine : machines_) fleet_.Start(machine);
  while (true) {
    co_await session.Sleep(kPoll);
    Future<ConfigContents> read = store.Read(kDeployed);
    const absl::StatusOr<ConfigContents> contents = co_await read;
    if (contents.ok() && contents->stage.has_value()) break;
    Future<std::vector<ConfigInstance>> list = store.Instances(kDeployed);
    const absl::StatusOr<std::vector<ConfigInstance>> instances = co_await list;
    const bool ready = contents.ok() && instances.ok() && instances->size() == machines_.size();
    if (!ready && !absl::IsNotFound(contents.status())) continue;
    Future<std::map<std::string, int64_t>> publish = PublishDeployed(store, /*staged=*/ready);
    static_cast<void>(co_await publish);
  }
  while (true) {
    Future<std::string> resume = client_.Call("/conclavepb.Rollouts/Resume", ResumeWithoutLimit());
    const absl::StatusOr<std::string> resumed = co_await resume;
    co_await session.Sleep(kPoll);
    const auto stage = co_await session.Get(std::string("config.stage/") + kDeployed);
    if (resumed.ok() || (stage.ok() && stage.response.kvs().empty())) co_return;
  }
}

Co<void> DeploymentWorkload::AwaitCanary(Session& session) {
  const ConfigStore store(client_);
  const auto applied = [](const ConfigInstance& instance) {
    return instance.version == 2 && instance.state == "applied";
  };
  while (loading()) {
    Future<std::vector<ConfigInstance>> list = store.Instances(kDeployed);
    const absl::StatusOr<std::vector<ConfigInstance>> instances = co_await list;
    co_await session.Sleep(kPoll);
    if (instances.ok() && std::ranges::any_of(*instances, applied)) co_return;
    const auto stage = co_await session.Get(std::string("config.stage/") + kDeployed);
    if (stage.ok() && stage.response.kvs().empty()) co_return;
  }
}

Co<void> DeploymentWorkload::Deploy(Session& session) {
  for (size_t left = machines_.size(); left > 1; --left) {
    std::swap(machines_[left - 1], machines_[session.random().Below(left)]);
  }
  for (const size_t machine : machines_) {
    if (!scenario_.surge) {
      fleet_.Stop(machine);
      co_await session.SleepUpTo(Seconds(1));
    }
    fleet_.Start(machine);
    // A bad version may end the new instance before it is seen to be ready.
    while (IsGood() && fleet_.ValueOn(machine) == 0) co_await session.Sleep(kPoll);
    co_await session.SleepUpTo(Milliseconds(500));
    fleet_.StopOld(machine);
  }
}

Co<void> DeploymentWorkload::RecycleWorkers(Session& session) {
  while (!finished_) {
    for (const size_t machine : fleet_.Canaries()) fleet_.RecycleWorker(machine);
    co_await session.SleepUpTo(Seconds(5));
  }
}

Co<void> DeploymentWorkload::Operate(Session& session) {
  Co<void> begin = BeginRollout(session);
  co_await begin;
  if (scenario_.recycles_workers) Spawn(RecycleWorkers(NewSession()));
  for (uint64_t round = 0; round < scenario_.deployments; ++round) {
    if (IsGood()) {
      Co<void> wait = AwaitCanary(session);
      co_await wait;
    }
    // Only the time tells a deployment from a crash loop if the stage leaves no instance out.
    if (machines_.size() == 1) co_await session.Sleep(config::kEarlyExit + Seconds(2));
    const std::vector<size_t> canaries = fleet_.Canaries();
    if (round == 0 && scenario_.scales_down && !canaries.empty()) {
      fleet_.Stop(canaries.front());
      std::erase(machines_, canaries.front());
    }
    co_await session.SleepUpTo(Seconds(2));
    Co<void> deploy = Deploy(session);
    co_await deploy;
  }
  if (!IsGood()) co_await session.Sleep(kSpreadTime);
  finished_ = true;
}

Co<void> DeploymentWorkload::FinalReads(Session& session) {
  for (int seconds = 0; seconds < kOutcomeSecondsMax; ++seconds) {
    const auto stage = co_await session.Get(std::string("config.stage/") + kDeployed);
    if (stage.ok() && stage.response.kvs().empty()) break;
    co_await session.Sleep(Seconds(1));
  }
  report_ = CheckOutcome();
  // The readers and the controller must not write during the cluster's final reads.
  for (const size_t machine : machines_) fleet_.Stop(machine);
  while (true) {
    const auto deleted = co_await session.Delete(std::string("config.stage/") + kDeployed);
    if (deleted.ok()) break;
  }
  co_await session.Sleep(kQuietTime);
}

checker::Report DeploymentWorkload::CheckOutcome() const {
  const FleetOptions& fleet = scenario_.fleet;
  return checker::CheckDeployment(
      {.name = kDeployed,
       .staged_text = kStagedText,
       .effect = fleet.effect,
       .supervised = fleet.supervised,
       .deployed = scenario_.deployments > 0,
       .machines = fleet.machines,
       .first_stage = config::ShareOfStage(fleet.machines, kFirstStagePercent),
       .reached = fleet_.Reached()},
      world().events());
}

}  // namespace

std::unique_ptr<Workload> MakeDeployment(World* world, History* history, Random random) {
  return std::make_unique<DeploymentWorkload>(world, history, random);
}

}  // namespace conclave::sim
