// The flags with which `config publish`, `set` and `apply` roll out a change in stages. One thread.
// The functions throw Failure.
#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/config/rollout.h"

namespace conclave::ctl {

class StageFlags {
 public:
  // Adds --stages and the flags that need it.
  void Add(Flags& flags);
  // Returns true if --stages is given.
  bool staged() const;
  bool force() const { return rollout_.force(); }
  // Rejects flags that are invalid or would have no effect.
  void Check() const;
  // Adds the stages, if there are any, to an update of one configuration. Fails if no running
  // instance could try a part of the change. The layers in `unread` need no instance.
  void AddStages(Tool& tool, ConfigUpdate& update, const std::set<std::string>& unread = {}) const;
  // Follows the rollout that a staged update has started, as FollowRollout does.
  int Follow(Tool& tool, const ConfigResult& result) const;
  // Returns the options with which to follow the rollout of a version.
  ConfigRolloutOptions OptionsFor(std::int64_t version) const;

 private:
  ConfigSteps Steps() const;

  std::string stages_;
  std::chrono::nanoseconds bake_ = std::chrono::minutes(5);
  std::string fail_ = "5%";
  std::string only_;
  RolloutFlags rollout_;
  const CLI::Option* stages_flag_ = nullptr;
  const CLI::Option* only_flag_ = nullptr;
  std::vector<const CLI::Option*> stage_flags_;  // they need --stages
};

}  // namespace conclave::ctl
