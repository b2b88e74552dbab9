// Checks how a rollout has ended while its readers were deployed, or exited because of the version.
// A pure function of a finished history.
#pragma once

#include <cstddef>
#include <string>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"

namespace conclave::checker {

// What the staged version does to an instance.
enum class VersionEffect {
  kNone,
  kFailsCheck,  // only an instance with a health check notices
  kExitsEarly,  // in good order, within seconds
  kExitsLate,   // in good order, shortly before the end of the bake time
  kKills,
};

struct DeploymentHistory {
  std::string name = {};
  std::string staged_text = {};
  VersionEffect effect = VersionEffect::kNone;
  bool supervised = false;      // an instance that the version ends is restarted
  bool deployed = false;        // a deployment or scale-down ran during the rollout
  std::size_t machines = 0;     // each runs one instance after the other
  std::size_t first_stage = 0;  // the number of instances in its share
  std::size_t reached = 0;      // machines that have run the staged version
};

// Returns kInvalid if the log has no stage. The anomalies are:
//   check-skipped   the first stage has no instance with a health check, although one is running
//   bad-in-force    a version with an effect came into force
//   spread          it reached every machine, or more than three beyond the first stage
//   loop-endured    it keeps restarting an instance, but the rollout was not abandoned
//   good-abandoned  a version without an effect was abandoned, although no reader vanished with it
//   stranded        such a version is still staged
Report CheckDeployment(const DeploymentHistory& history, const EventLog& log);

}  // namespace conclave::checker
