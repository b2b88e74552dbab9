// The flags for the lease of `elect run`, `lock run` and `candidate`. All functions that check a
// value throw Failure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/core/lease_record.h"
#include "client/ctl/options.h"
#include "conclave/hold.h"

namespace conclave::ctl {

class LeaseFlags {
 public:
  // Adds --ttl, --fast-failover and --failover-delay.
  void AddTo(Flags& flags);
  // Checks the flags, and rounds the TTL up. Turns fast failover off, with a warning, if the kernel
  // cannot support it. Call it before the functions below.
  void Validate();

  std::chrono::milliseconds ttl() const {
    return std::chrono::ceil<std::chrono::milliseconds>(*ttl_);
  }
  bool fast_failover() const { return fast_failover_; }
  std::chrono::milliseconds delay() const {
    return std::chrono::ceil<std::chrono::milliseconds>(delay_.value_or(std::chrono::seconds(0)));
  }
  // Returns a new lease record for fast failover. If that fails, it warns that the TTL applies
  // `when`, and returns nullopt.
  std::optional<core::LeaseRecord> CreateRecord(
      const Client& client, std::string_view when = "if the container dies") const;

 private:
  std::optional<std::chrono::nanoseconds> ttl_ = HoldOptions::kDefaultTtl;
  bool fast_failover_ = false;
  std::optional<std::chrono::nanoseconds> delay_;
};

// Returns the value of --ttl, which must be above 0.
std::chrono::milliseconds TtlOf(std::int64_t seconds);
// Rejects a negative duration.
void CheckNotNegative(std::string_view flag, std::optional<std::chrono::nanoseconds> value);
// Rounds up to whole seconds, with a warning if that changes the duration.
std::chrono::seconds LeaseSeconds(std::string_view flag, std::chrono::nanoseconds duration);
// Returns the host name, which is the default value of a candidate.
std::string HostName();

}  // namespace conclave::ctl
