#include "client/config/service_health.h"

namespace conclave::config {

void ServiceHealth::OnLoad(const absl::Status& result, Instant now, bool staged) {
  if (!result.ok() && !staged) healthy_ = false;
  healthy_before_ = healthy_ == true;
  loaded_ = now;
  passed_ = false;
  failures_ = 0;
  state_ = "trying";
  reason_.clear();
}

void ServiceHealth::OnCheck(const absl::Status& result, Instant began, bool staged) {
  // The failure stays in the report, in case the store cannot be reached at the moment.
  if (state_ == "failing" && (!result.ok() || (staged && !unhealthy_before()))) return;
  if (result.ok()) {
    if (!staged || !passed_) failures_ = 0;
    healthy_ = passed_ = true;
    state_ = "applied";
    reason_.clear();
    return;
  }
  if (!passed_ && began - loaded_ < policy_.start_period) return;
  if (++failures_ >= policy_.retries) {
    healthy_ = false;
    state_ = "failing";
  } else if (staged) {
    state_ = "trying";  // its bake time begins again
  }
  if (state_ != "applied") reason_ = std::string(result.message());
}

}  // namespace conclave::config
