// Runs a rollout for `config publish` and `config resume`, shows its progress and reports how it
// ended. One thread.
#pragma once

#include <chrono>
#include <string>

#include "client/ctl/options.h"
#include "client/ctl/tool.h"
#include "conclave/config_store.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// The flags --force and --wait.
class RolloutFlags {
 public:
  // Returns --wait.
  CLI::Option* Add(Flags& flags);
  bool force() const { return force_; }
  // Throws Failure for a value that would have no effect or makes no sense.
  ConfigRolloutOptions Options() const;

 private:
  bool force_ = false;
  std::chrono::nanoseconds wait_ = std::chrono::minutes(1);
  CLI::Option* wait_flag_ = nullptr;
};

// Asks the cluster to advance the rollout, also after this process has exited. Returns false, after
// a warning, if only this process will.
bool HandOverToCluster(Tool& tool, const std::string& name, const ConfigRolloutOptions& options);

// Hands the rollout over to the cluster, or warns that only this process advances it, and blocks
// until the version is in force. Throws Failure if the rollout is abandoned or stops, or at a
// signal. JSON output is a list with one result, as for a publish without stages.
// With `joins`, a rollout that the cluster already advances keeps its user and its bake time.
// With `results`, the JSON result is appended to that list instead of printed.
int FollowRollout(Tool& tool, const std::string& name, ConfigRolloutOptions options,
                  bool joins = false, nlohmann::json* results = nullptr);

// Returns the commands that continue or abandon a rollout.
std::string RolloutAdvice(const std::string& name);

}  // namespace conclave::ctl
