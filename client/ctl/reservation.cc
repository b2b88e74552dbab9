#include "client/ctl/reservation.h"

#include <fmt/format.h>

#include <fstream>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "client/ctl/go_text.h"
#include "conclave/txn.h"
#include "kvstore/proto/timer_lease.h"

namespace conclave::ctl {
namespace {

// One moment on two clocks of a machine.
struct MachineTime {
  absl::Time wall;
  std::string boot_id;  // empty if the uptime is unknown
  std::int64_t uptime_s = 0;
};

MachineTime ReadMachineTime() {
  MachineTime now{.wall = absl::Now(), .boot_id = ""};
  if (std::ifstream("/proc/uptime") >> now.uptime_s) {
    std::ifstream("/proc/sys/kernel/random/boot_id") >> now.boot_id;
  }
  return now;
}

std::string UtcSecondsText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone());
}

// Parses "HOST until TIME boot ID UPTIME". Earlier releases wrote only the host.
std::optional<MachineTime> EndOfReservation(const std::string& name, const KeyValue& pair) {
  if (pair.key != ReservationKey(name) || pair.lease == 0) return std::nullopt;
  const std::size_t until = pair.value.rfind(" until ");
  if (until == std::string::npos) return std::nullopt;
  const std::vector<std::string> words = absl::StrSplit(pair.value.substr(until + 1), ' ');
  MachineTime end;
  if (words.size() != 5 || !absl::ParseTime(absl::RFC3339_sec, words[1], &end.wall, nullptr) ||
      !absl::SimpleAtoi(words[4], &end.uptime_s)) {
    return std::nullopt;
  }
  end.boot_id = words[3];
  return end;
}

}  // namespace

std::string ReservationKey(const std::string& name) { return name + "/hold-at-least"; }

std::int64_t ReservationLeaseId() {
  std::random_device random;
  return kv::TimerLeaseId(std::uniform_int_distribution<std::uint64_t>()(random));
}

std::string ReservationValue(std::string_view host, std::chrono::nanoseconds duration) {
  const MachineTime now = ReadMachineTime();
  // One more second, because both times are rounded down.
  const std::int64_t seconds = std::chrono::ceil<std::chrono::seconds>(duration).count() + 1;
  return fmt::format("{} until {} boot {} {}", host,
                     UtcSecondsText(now.wall + absl::Seconds(seconds)), now.boot_id,
                     now.uptime_s + seconds);
}

bool DeleteEndedReservation(Tool& tool, const std::string& name, const KeyValue& pair) {
  const std::optional<MachineTime> end = EndOfReservation(name, pair);
  if (!end) return false;
  const MachineTime now = ReadMachineTime();
  if (now.boot_id.empty() || now.boot_id != end->boot_id) return false;
  // The wall clock can be set, and containers with one boot ID can have different uptimes.
  if (now.uptime_s < end->uptime_s || now.wall < end->wall) return false;
  conclave::Txn txn;
  txn.If(Unchanged(pair)).Then(DeleteOp(pair.key));
  return tool.client().Commit(std::move(txn)).Wait().ok();
}

void WarnOfOverdueReservation(const std::string& name, const KeyValue& pair) {
  const std::optional<MachineTime> end = EndOfReservation(name, pair);
  if (!end || absl::Now() < end->wall) return;
  Warn(fmt::format(
      "the command was not run, although {} should have expired at {}: an outage has extended its "
      "lease, or the machines' clocks differ; delete the key to release the lock",
      Quoted(pair.key), UtcSecondsText(end->wall)));
}

}  // namespace conclave::ctl
