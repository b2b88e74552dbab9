#include "client/ctl/elect/lease_flags.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <utility>

#include "client/core/fast_failover.h"
#include "client/ctl/go_text.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {

void LeaseFlags::AddTo(Flags& flags) {
  flags.Seconds("--ttl", ttl_, "time until another machine takes over if this one is lost");
  flags.Switch("--fast-failover", fast_failover_,
               "hand over as soon as the processes are dead, without waiting for the TTL");
  flags.Seconds("--failover-delay", delay_, "time between a crash and the fast failover");
}

void LeaseFlags::Validate() {
  ttl_ = TtlOf(LeaseSeconds("--ttl", *ttl_).count());
  CheckNotNegative("--failover-delay", delay_);
  if (delay().count() > 0 && !fast_failover_) {
    throw Failure(kBadArguments, "--failover-delay needs --fast-failover");
  }
  if (delay() > ttl() / 2) {
    throw Failure(
        kBadArguments,
        "--failover-delay must be at most half of --ttl, or the lease could expire first");
  }
  if (!fast_failover_) return;
  if (const absl::Status watched = core::OpenProcess(getpid()).status(); !watched.ok()) {
    Warn(std::string(watched.message()) + "; the TTL applies after a crash");
    fast_failover_ = false;
  }
}

std::optional<core::LeaseRecord> LeaseFlags::CreateRecord(const Client& client,
                                                          std::string_view when) const {
  auto record = core::CreateLeaseRecord(core::FastFailover::Of(client)->record_prefix(), delay());
  if (record.ok()) return *std::move(record);
  Warn(fmt::format("{}; the TTL applies {}, so set CONCLAVE_FAILOVER_DIR to a local volume",
                   std::string(record.status().message()), when));
  return std::nullopt;
}

std::chrono::milliseconds TtlOf(std::int64_t seconds) {
  if (seconds <= 0) throw Failure(kBadArguments, "--ttl must be a number of seconds above 0");
  return std::chrono::seconds(seconds);
}

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

void CheckNotNegative(std::string_view flag, std::optional<std::chrono::nanoseconds> value) {
  if (value && value->count() < 0) {
    throw Failure(kBadArguments, fmt::format("{} must not be negative", flag));
  }
}

// Rounds up to whole seconds, with a warning if that changes the duration.
std::chrono::seconds LeaseSeconds(std::string_view flag, std::chrono::nanoseconds duration) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(duration);
  if (seconds != duration && duration.count() > 0) {
    Warn(fmt::format("{} {} is rounded up to {}s, because leases last whole seconds", flag,
                     DurationText(duration), seconds.count()));
  }
  return seconds;
}

}  // namespace conclave::ctl
