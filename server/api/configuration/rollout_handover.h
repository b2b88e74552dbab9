// Hands a rollout over to the cluster. The member records the authenticated caller in a key outside
// the configuration's keys, with a hash of the stage, so that a client that can write the stage can
// neither choose the user nor change what is published as that user. On the main event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/store/reading.h"
#include "kvstore/proto/rollout.pb.h"
#include "server/api/common/service.h"
#include "server/api/configuration/rollout_backend.h"

namespace conclave::server {

inline constexpr std::string_view kRolloutRecordsPrefix = "conclave.rollout/";
// The leader holds the texts and reports of each in memory.
inline constexpr int64_t kClusterRolloutsMax = 100;

std::string RolloutRecordKey(const conclavepb::RolloutRecord& record);
// Returns the SHA-256 of the fields that a controller does not change.
std::string HashOfStage(config::Stage stage);

// The permissions that a controller needs to complete a rollout.
class RolloutPermissions {
 public:
  // Takes those that every rollout of `name` needs.
  explicit RolloutPermissions(const std::string& name);
  // Also takes those for the texts and the log entry of this stage.
  RolloutPermissions(const config::Reading& reading, const config::Stage& stage);

  // Returns PermissionDenied with the first one that the backend's user lacks.
  absl::Status Check(const RolloutBackend& backend) const;

 private:
  std::vector<Keys> writes_;
  std::vector<Keys> reads_;
};

// Works as Rollouts/Resume does, and returns its field `running`. With `texts`, it fails unless the
// stage has exactly these. `caller` must stay valid until the coroutine ends.
Co<absl::StatusOr<bool>> HandOverRollout(ApiContext context, kv::Principal caller,
                                         conclavepb::ConfigurationResumeRequest request,
                                         std::optional<ConfigTexts> texts);

}  // namespace conclave::server
