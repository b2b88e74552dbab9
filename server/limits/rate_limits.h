// How much clients may ask for: requests and bytes, in several periods of time at once. The rules
// come from a file (security.md) and may change at any time. On one lane; has no clock.
//
// Memory is bounded: at most 10,000 sources are counted for a rule, fewer if the rules have many
// quotas, and those that have been idle for long enough are forgotten. While there is no room, new
// sources of a rule share one count.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "base/time.h"
#include "server/limits/call_source.h"
#include "server/limits/limit_rules.h"

namespace conclave::server {

class RuleCounts;

class RateLimits {
 public:
  RateLimits();
  ~RateLimits();
  RateLimits(const RateLimits&) = delete;
  RateLimits& operator=(const RateLimits&) = delete;

  // In place of those before. What was counted by a rule that is among them stays.
  void SetRules(LimitRules rules);

  // Passes the quotas of the rules to `observer`, now and after each SetRules. It may be null.
  void ObserveQuotas(std::function<void(const std::vector<PrefixQuota>&)> observer);

  // Counts one request of `bytes`. ResourceExhausted if it is over a limit of any rule that fits:
  // the text says of what, and when to try again, and so does `wait` if it is given. Such a request
  // is not counted. If nobody else asks meanwhile, it passes after that time. The error carries the
  // time for RetryAfterOf.
  absl::Status Take(const CallSource& source, size_t bytes, Instant now, Duration* wait = nullptr);
  // Counts and limits only the bytes, for a message of a request that has already been counted.
  absl::Status TakeBytes(const CallSource& source, size_t bytes, Instant now);

  // Returns the users and roles for which the caller must not call Take.
  const LimitExemptions& exempt() const { return exempt_; }

  // For how many sources there are counts, all rules taken together.
  size_t sources() const;

 private:
  absl::Status Count(const CallSource& source, size_t requests, size_t bytes, Instant now,
                     Duration* wait);

  LimitExemptions exempt_;
  std::vector<PrefixQuota> quotas_;
  std::function<void(const std::vector<PrefixQuota>&)> quota_observer_;
  std::vector<std::unique_ptr<RuleCounts>> rules_;
  absl::flat_hash_map<std::string, std::vector<RuleCounts*>> by_method_;
  bool by_address_ = false;  // whether any rule looks at addresses
};

}  // namespace conclave::server
