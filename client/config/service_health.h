// Derives the state of an instance from the health checks of its service. A plain value, which the
// reader's executor uses.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/time.h"

namespace conclave::config {

struct HealthPolicy {
  Duration interval = Seconds(2);
  Duration start_period = {};  // failures are ignored for this long after a load, until a success
  std::int64_t retries = 3;
};

class ServiceHealth {
 public:
  explicit ServiceHealth(HealthPolicy policy) : policy_(policy) {}

  // Records that the service has been given another value, or that this has failed.
  void OnLoad(const absl::Status& result, Instant now, bool staged);
  // Records a check that began at `began`. With a staged version, failures need not be consecutive,
  // because a service that crashes and restarts passes checks in between.
  void OnCheck(const absl::Status& result, Instant began, bool staged);
  // Forgets the failed checks of a stage that the service has passed.
  void OnStageEnd() { failures_ = 0; }

  // Returns the time until the next check. A staged version is checked more often, because a
  // supervisor restarts a crashed service within about a second.
  Duration Pause(bool staged) const {
    return policy_.interval / (staged && state_ == "applied" ? 4 : 1);
  }
  // Returns "trying", "applied" or "failing".
  std::string_view state() const { return state_; }
  // Returns the error that led to the state.
  const std::string& reason() const { return reason_; }
  // Returns true if no check has passed with this value, and the service was not healthy before it.
  bool unhealthy_before() const { return !passed_ && !healthy_before_; }
  // Returns true if the service was last found unhealthy, with whichever value.
  bool is_down() const { return healthy_ == false; }

 private:
  HealthPolicy policy_;
  std::optional<bool> healthy_;
  bool healthy_before_ = false;
  // These describe the current value.
  Instant loaded_;
  bool passed_ = false;
  std::int64_t failures_ = 0;
  std::string_view state_ = "trying";
  std::string reason_;
};

}  // namespace conclave::config
