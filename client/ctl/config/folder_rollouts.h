// Divides the changes of `config apply --stages` into rollouts, and changes that are published at
// once because no reader could try them. One thread. The functions throw Failure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/config/regressions.h"
#include "client/ctl/config/stage_flags.h"
#include "client/documents/store/reading.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

struct FolderRollout {
  std::string name = {};
  ConfigUpdate update = {};                  // empty if the rollout is running already
  std::int64_t version = 0;                  // known once it has started
  std::set<std::string> unread_layers = {};  // they come into force with the rest, but untried
  std::set<std::vector<std::string>> reader_layers = {};  // empty with --force
  // Replaces the interim schema after the rollout has completed.
  std::optional<std::string> final_schema = {};
};

struct StagePlan {
  std::vector<FolderRollout> rollouts = {};
  std::map<std::string, std::string> at_once = {};  // the reason, by name
};

// Moves the configurations that readers can try out of `update`, and leaves what must be
// published first. `changes` are the results of its dry run.
StagePlan PlanStages(Tool& tool, const StageFlags& stages, const std::vector<ConfigResult>& changes,
                     const std::map<std::string, config::Reading>& stored, ConfigUpdate& update);

// Returns true if a running reader gets all values of a regression, so that the stages try them.
bool TriesRegression(const FolderRollout& rollout, const ConfigResult& change,
                     const Regression& regression);

// Blocks until all rollouts have ended or stopped, and sets their final schemas. Appends the
// results for JSON output to `results`. Returns the failures.
std::vector<Failure> FollowRollouts(Tool& tool, const StageFlags& stages,
                                    const std::vector<FolderRollout>& rollouts,
                                    nlohmann::json& results);

}  // namespace conclave::ctl
