#include "jepsen-style-tests/workload/config_fleet.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/config/consumer.h"

namespace conclave::sim {
namespace {

using checker::VersionEffect;

constexpr int kStagedValue = 2;
constexpr Duration kSupervisionInterval = Milliseconds(100);

}  // namespace

class ConfigFleet::Service : public config::Consumer {
 public:
  Service(bool checked, bool fails_check) : checked_(checked), fails_check_(fails_check) {}

  int value() const { return value_; }

  void OnOpen(std::function<void(std::string)>) override {}
  absl::StatusOr<std::shared_ptr<const void>> Accept(const config::Texts&,
                                                     const nlohmann::json& value) override {
    return std::make_shared<const int>(value.at("n").get<int>());
  }
  absl::Status Activate(const void* value) override {
    value_ = *static_cast<const int*>(value);
    return absl::OkStatus();
  }
  absl::Status CheckHealth() override {
    const bool fails = checked_ && fails_check_ && value_ == kStagedValue;
    return fails ? absl::UnknownError("it is down") : absl::OkStatus();
  }
  config::HealthPolicy health_policy() const override { return {}; }
  config::ServiceFacts facts() const override { return {.has_health_check = checked_}; }
  void OnRejected(const std::string&) override {}
  void OnReadError(const absl::Status&, bool) override {}

 private:
  const bool checked_;
  const bool fails_check_;
  int value_ = 0;
};

struct ConfigFleet::Process {
  std::unique_ptr<LibraryProcess> library;
  std::optional<conclave::Client> client;
  std::shared_ptr<Service> service;
  // Null once the process exits. A reader that opens after that is closed at once.
  std::shared_ptr<std::optional<internal::ConfigHandle>> handle;
  Duration staged_for = {};
};

struct ConfigFleet::Machine {
  std::string name;  // of the newest instance
  int starts = 0;
  std::unique_ptr<Process> newest;
  std::unique_ptr<Process> old;
  std::unique_ptr<Process> worker;
  std::optional<Duration> restart_in;
  bool reached = false;
};

ConfigFleet::ConfigFleet(Site* site, ProcessMaker new_process, Random random, FleetOptions options)
    : site_(site),
      new_process_(std::move(new_process)),
      random_(random),
      options_(std::move(options)),
      machines_(options_.machines),
      supervision_(site->After(kSupervisionInterval, [this] { Supervise(); })) {}

ConfigFleet::~ConfigFleet() { site_->Forget(supervision_); }

std::unique_ptr<ConfigFleet::Process> ConfigFleet::Launch(std::size_t machine,
                                                          const std::string& name) {
  auto process = std::make_unique<Process>();
  process->library = new_process_({.random = Random(random_.Next())});
  process->client = process->library->NewClient();
  process->service = std::make_shared<Service>(machine < options_.checked,
                                               options_.effect == VersionEffect::kFailsCheck);
  process->handle = std::make_shared<std::optional<internal::ConfigHandle>>();
  // With a fallback, the reader opens even if no server answers.
  internal::ConfigRequest request{.name = options_.configuration, .instance = name};
  request.fallback = std::make_shared<const int>(0);
  config::OpenWithConsumer(*process->client, std::move(request), process->service,
                           config::Presence::kInstance)
      .Then([weak = std::weak_ptr(process->handle)](Result<internal::ConfigHandle> opened) {
        const auto handle = weak.lock();
        if (handle != nullptr && opened.ok()) handle->emplace(*std::move(opened));
      });
  return process;
}

void ConfigFleet::Exit(std::unique_ptr<Process> process) {
  if (process == nullptr) return;
  process->handle.reset();
  exited_.push_back(std::move(process));
}

void ConfigFleet::Start(std::size_t machine) {
  StopOld(machine);
  Machine& host = machines_[machine];
  host.name =
      fmt::format("{}{}-{}", options_.service, machine, options_.fresh_names ? host.starts++ : 0);
  host.old = std::exchange(host.newest, Launch(machine, host.name));
  host.restart_in.reset();
}

void ConfigFleet::StopOld(std::size_t machine) {
  Exit(std::move(machines_[machine].worker));
  Exit(std::move(machines_[machine].old));
}

void ConfigFleet::Stop(std::size_t machine) {
  StopOld(machine);
  Exit(std::move(machines_[machine].newest));
  machines_[machine].restart_in.reset();
}

void ConfigFleet::RecycleWorker(std::size_t machine) {
  Machine& host = machines_[machine];
  // A server recycles a worker only after it has started.
  if (host.worker != nullptr && host.worker->service->value() == 0) return;
  if (host.newest != nullptr) Exit(std::exchange(host.worker, Launch(machine, host.name)));
}

int ConfigFleet::ValueOn(std::size_t machine) const {
  const Process* const process = machines_[machine].newest.get();
  return process == nullptr ? 0 : process->service->value();
}

std::vector<std::size_t> ConfigFleet::Canaries() const {
  std::vector<std::size_t> canaries;
  for (std::size_t machine = 0; machine < machines_.size(); ++machine) {
    if (ValueOn(machine) == kStagedValue) canaries.push_back(machine);
  }
  return canaries;
}

std::size_t ConfigFleet::Reached() const {
  return static_cast<std::size_t>(std::ranges::count_if(machines_, &Machine::reached));
}

void ConfigFleet::Supervise() {
  supervision_ = site_->After(kSupervisionInterval, [this] { Supervise(); });
  const bool ends_process =
      options_.effect != VersionEffect::kNone && options_.effect != VersionEffect::kFailsCheck;
  for (std::size_t machine = 0; machine < machines_.size(); ++machine) {
    Machine& host = machines_[machine];
    if (host.restart_in.has_value()) {
      *host.restart_in -= kSupervisionInterval;
      if (*host.restart_in <= Duration::zero()) Start(machine);
    }
    if (ValueOn(machine) != kStagedValue) continue;
    host.reached = true;
    host.newest->staged_for += kSupervisionInterval;
    if (!ends_process || host.newest->staged_for < options_.lifetime) continue;
    if (options_.effect == VersionEffect::kKills) host.newest->library->Kill();
    Exit(std::move(host.newest));
    if (options_.supervised) host.restart_in = options_.restart_delay;
  }
  // A process that a surge is about to replace is as vulnerable as the newest.
  for (Machine& host : machines_) {
    if (!ends_process || host.old == nullptr) continue;
    if (host.old->service->value() == kStagedValue) Exit(std::move(host.old));
  }
}

}  // namespace conclave::sim
