// Chooses the pauses between a client's attempts to connect, so that a fleet returns from an outage
// evenly, and its most urgent sessions first. Lane only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "base/random.h"
#include "base/time.h"

namespace conclave::core {

class DialPace {
 public:
  explicit DialPace(Random random) : random_(random) {}

  // Records when a lease will be in doubt. A holder stops `margin` before that.
  // This affects only the pauses.
  void SetDeadline(int64_t lease, Instant deadline, Duration margin = {}) {
    deadlines_[lease] = {deadline, margin};
  }
  // Forgets a lease that is lost.
  void Forget(int64_t lease) { deadlines_.erase(lease); }
  // Records the end of a connection.
  void OnDisconnected(Instant now) { disconnected_ = now; }

  // Returns a random pause of at most `longest`. It is shorter when a deadline is near.
  Duration Pause(Duration longest, Instant now) {
    for (const auto& [lease, deadline] : deadlines_) {
      if (deadline.time <= now) continue;
      longest = std::min(longest, std::max(deadline.UntilStop(now) / 6, kUrgentPause));
    }
    return longest - Duration(random_.Below(static_cast<uint64_t>(longest.count()) / 2 + 1));
  }

  // Returns how long an attempt to connect may take before the same endpoint gets another one. TCP
  // repeats a lost handshake only after a second or more, which a holder may not have.
  Duration RedialTime(Instant now) const {
    const bool urgent = std::ranges::any_of(deadlines_, [now](const auto& entry) {
      const Duration left = entry.second.UntilStop(now);
      return entry.second.margin > Duration::zero() && left > Duration::zero() &&
             left < 2 * kRedialTime;
    });
    return urgent ? kRedialTime / 4 : kRedialTime;
  }
  static constexpr Duration kRedialTime = Seconds(2);

  // Returns how much longer an attempt should wait that was planned for `due`, or zero.
  //
  // A late timer shows that the host is short of CPU time, as when all of its clients reconnect.
  // More handshakes would then make all of them time out, again and again. The tolerance grows, so
  // that a client on a host that stays busy also connects.
  Duration Postponement(Instant due, Instant now, bool process_is_busy) {
    if (disconnected_ == kNever) return Duration::zero();
    if (process_is_busy)
      return Pause(std::min(now - disconnected_ + kUsualLateness, Seconds(1)), now);
    const Duration late = now - due;
    if (late <= kUsualLateness + (now - disconnected_) / 200) return Duration::zero();
    return Pause(std::min(late, Milliseconds(100)) * 10, now);
  }

 private:
  struct Deadline {
    Instant time;
    Duration margin;

    Duration UntilStop(Instant now) const { return time - margin - now; }
  };

  static constexpr Duration kUrgentPause = Milliseconds(200);
  static constexpr Duration kUsualLateness = Milliseconds(20);

  Random random_;
  std::map<int64_t, Deadline> deadlines_;
  Instant disconnected_ = kNever;
};

}  // namespace conclave::core
