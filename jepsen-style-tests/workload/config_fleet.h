// Simulated machines that each run one instance of a service, which reads a configuration. They can
// be deployed, and a staged version can break them. One thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "jepsen-style-tests/checker/deployment_rules.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/workload/library_process.h"

namespace conclave::sim {

struct FleetOptions {
  std::string configuration = {};  // its value is {"n": 1}, or {"n": 2} in the staged version
  std::string service = "host";    // begins the instance names, which decide the places in a stage
  std::size_t machines = 1;
  std::size_t checked = 0;   // the first so many have a health check
  bool fresh_names = false;  // each start of an instance has a new name
  checker::VersionEffect effect = checker::VersionEffect::kNone;
  Duration lifetime = {};  // of a process with the staged version, if its effect ends the process
  bool supervised = false;
  Duration restart_delay = {};
};

class ConfigFleet {
 public:
  // Starts no instance. `site` must outlive it.
  ConfigFleet(Site* site, ProcessMaker new_process, Random random, FleetOptions options);
  ~ConfigFleet();
  ConfigFleet(const ConfigFleet&) = delete;
  ConfigFleet& operator=(const ConfigFleet&) = delete;

  // Starts an instance. The machine's older instances keep running until StopOld.
  void Start(std::size_t machine);
  void StopOld(std::size_t machine);
  // Ends all processes of the machine in good order. The supervisor does not restart them.
  void Stop(std::size_t machine);
  // Starts another process of the machine's instance, and ends the previous one of that kind.
  void RecycleWorker(std::size_t machine);

  // Returns the value "n" of the machine's newest instance, or 0 if it has none.
  int ValueOn(std::size_t machine) const;
  // Returns the machines whose newest instance has the staged version.
  std::vector<std::size_t> Canaries() const;
  // Returns the number of machines that have ever run the staged version.
  std::size_t Reached() const;

 private:
  class Service;
  struct Process;
  struct Machine;

  std::unique_ptr<Process> Launch(std::size_t machine, const std::string& name);
  void Exit(std::unique_ptr<Process> process);
  // Applies the effect of the staged version, and restarts instances. Runs at short intervals.
  void Supervise();

  Site* const site_;
  const ProcessMaker new_process_;
  Random random_;
  const FleetOptions options_;
  std::vector<Machine> machines_;
  std::vector<std::unique_ptr<Process>> exited_;  // they still have to send their last report
  EventId supervision_;
};

}  // namespace conclave::sim
