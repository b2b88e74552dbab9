// Which controller advances a rollout, and how long the rollout still takes. The elected controller
// announces this in the value of its election key. Pure functions, except for ReadRolloutState.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/documents/records.h"
#include "client/documents/store/backend.h"
#include "conclave/txn.h"

namespace conclave::config {

// Returns the key with which the cluster's leader campaigns among the controllers of `name`.
std::string ClusterControllerKey(std::string_view name);

// The value of a controller's election key.
struct Announcement {
  std::string member = {};  // only the cluster sets this and `user`
  std::string user = {};
  int percent = 0;                // of the stage that is baking
  std::int64_t bake_ends_ms = 0;  // wall time; 0 while the stage is not baking
};
std::string ToJson(const Announcement& announcement);

struct RolloutState {
  std::string controller = {};  // "cluster", "client", or empty if none is running
  // The cluster advances the rollout, or will when the client exits, as `user` on `member`.
  bool handed_over = false;
  std::string member = {};
  std::string user = {};
  std::string stopped = {};  // why the cluster has stopped; empty while any controller is running
  std::string note = {};     // as in Stage
  // Both are set while the stage is baking. The second includes the bake times of later stages.
  std::optional<std::int64_t> bake_seconds_left = {};
  std::optional<std::int64_t> seconds_left = {};
  // The last change of the stage or of the elected controller's key. Only ReadRolloutState sets it.
  std::int64_t mod_revision = 0;
};

// Returns the transaction that reads the election of the controllers of `name`.
Txn ReadElectionTxn(std::string_view name);
// `election` is the result of ReadElectionTxn, and `now_ms` the wall time.
RolloutState StateOfRollout(const Stage& stage, const TxnResult& election, std::int64_t now_ms);
// Reads the stage and the election. FailedPrecondition: there is no rollout.
Co<absl::StatusOr<RolloutState>> ReadRolloutState(Backend& backend, std::string name);

}  // namespace conclave::config
