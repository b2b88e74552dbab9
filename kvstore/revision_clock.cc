#include "kvstore/revision_clock.h"

#include <fmt/format.h>

#include <algorithm>

#include "kvstore/restored_revision.h"

namespace conclave::kv {
namespace {

constexpr int64_t kYear2025Ms = 1'735'689'600'000;
constexpr int64_t kYear2200Ms = 7'258'118'400'000;
// The clocks of two healthy machines differ by less than this.
constexpr int64_t kClockSkewMaxMs = 60'000;
// A clock that was set in the wrong time zone is off by less than this.
constexpr int64_t kZoneErrorMaxMs = 86'400'000;

constexpr int64_t SlowRevisionAt(int64_t time_ms) { return (time_ms - kYear2025Ms) * 100; }

// Replicas take a revision below the step for a cluster that began empty.
bool IsPlausibleTime(int64_t time_ms) {
  return time_ms > 0 && time_ms < kYear2200Ms && SlowRevisionAt(time_ms) > kRestoreRevisionStep;
}

// Returns why the revision must count microseconds, or an empty string.
std::string_view ReasonForMicroseconds(int64_t known, const RestoreClock& clock, int64_t time_ms) {
  const bool raised = known > SlowRevisionAt(time_ms + kZoneErrorMaxMs);
  if (raised && known >= kFirstLongRevision) return "this history already has such revisions";
  if (clock.rule == RevisionClock::kSlow) return "";
  if (clock.rule == RevisionClock::kMicroseconds) return "the flags ask for microseconds";
  if (raised) return "this history was raised above the slow clock";
  if (clock.source_knows_slow_clock) return "";
  return "the source is from an earlier release or another product, and may have been restored "
         "with such revisions before";
}

}  // namespace

std::optional<RevisionClock> ParseRevisionClock(std::string_view text) {
  if (text == "auto") return RevisionClock::kAuto;
  if (text == "slow") return RevisionClock::kSlow;
  if (text == "microseconds") return RevisionClock::kMicroseconds;
  return std::nullopt;
}

int64_t LowestRevisionAfterRestore(int64_t now_ms) {
  return IsPlausibleTime(now_ms) ? SlowRevisionAt(now_ms) : kRestoreRevisionStep;
}

RaisedRevision RevisionAfterRestore(int64_t known, const RestoreClock& clock) {
  std::string_view problem;
  if (!IsPlausibleTime(clock.now_ms)) {
    problem = "this machine's date is wrong";
  } else if (IsPlausibleTime(clock.source_ms) && clock.source_ms > clock.now_ms + kClockSkewMaxMs) {
    problem = "the source was written later than this machine's time";
  }
  RaisedRevision raised;
  const int64_t time_ms = problem.empty() ? clock.now_ms : clock.source_ms;
  if (IsPlausibleTime(time_ms)) {
    const std::string_view reason = ReasonForMicroseconds(known, clock, time_ms);
    raised.revision = reason.empty() ? SlowRevisionAt(time_ms) : time_ms * 1000;
    if (!reason.empty()) {
      raised.warning = fmt::format(
          "revisions get 16 digits, which Lua clients such as APISIX round, because {}{}", reason,
          known >= kFirstLongRevision
              ? ""
              : "; if no client has a fencing token of that length, you "
                "can restore with --revision-clock=slow instead; otherwise any later restore from "
                "another source needs --revision-clock=microseconds");
    }
  }
  if (problem.empty() && raised.revision > known) return raised;
  raised.revision = std::max(raised.revision, known) + kRestoreRevisionStep;
  raised.warning = fmt::format(
      "cannot take the new revision from the clock, because {}; raised it to {} instead, so "
      "another restore may issue the same revisions and fencing tokens{}{}",
      problem.empty() ? "the data's revision is higher" : problem, raised.revision,
      raised.warning.empty() ? "" : "; ", raised.warning);
  return raised;
}

}  // namespace conclave::kv
