// Waits for the lock or leadership of `lock run` and `elect run`: applies the time limit, reacts to
// signals, and reports on the standard error why the wait takes long. Needs the thread that created
// the Signals.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/ctl/guard/signals.h"
#include "client/ctl/tool.h"
#include "conclave/hold.h"

namespace conclave::ctl {

// Prints the cause on the standard error whenever the cluster becomes unreachable, until the result
// is destroyed, and names a foreign key that blocks. It is for commands that wait for `name`
// without a HoldWaiter.
[[nodiscard]] ConnectionObserver ReportOutages(const Client& client, const std::string& name);

class HoldWaiter {
 public:
  // The limit starts now, and covers all calls of Wait. Without one, Wait never gives up.
  HoldWaiter(Tool& tool, const Signals& signals, std::string name,
             std::optional<std::chrono::nanoseconds> limit);

  // Blocks until the attempt succeeds. Returns nothing after a signal, or if another process still
  // holds at the time limit. Throws Failure if the attempt fails, or if at the time limit the
  // cluster is unreachable or a key without a lease is in the way.
  std::optional<Hold> Wait(Future<Hold> attempt);
  // Does the same for an attempt that does not wait for the holder.
  std::optional<Hold> Try(Future<std::optional<Hold>> attempt);
  // Returns true once after Try has deleted an ended reservation (reservation.h). Call Wait then.
  bool TakeRetry() { return std::exchange(retry_, false); }
  // Blocks until the hold has more time left than `needed`, which it lacks after an outage. Returns
  // false after a signal, or if the hold is lost or runs out.
  bool WaitForTime(const Hold& hold, std::chrono::milliseconds needed);

  // Reads the oldest key in the queue, and the number of keys.
  Future<Listing> Look() const;
  // Reports the obstacle unless it was the last one reported, or is ordinary.
  void Report(const absl::StatusOr<Listing>& queue);

  const std::string& name() const { return name_; }
  // Returns the signal that has interrupted the wait, if there was one.
  std::optional<int> signal() const { return signal_; }

 private:
  using Clock = std::chrono::steady_clock;
  enum class Obstacle { kNone, kUnreachable, kStrayKey, kNestedName, kHolder };
  enum class Event { kAttempt, kLook, kSignal, kTime };

  // Blocks until a descriptor is readable, a fatal signal arrives, or the time has come.
  Event Poll(int attempt, int look, Clock::time_point until);
  // Returns true if the oldest key was an ended reservation. Deletes it and extends the time limit.
  bool ClearReservation(const absl::StatusOr<Listing>& queue);
  Obstacle ObstacleOf(const absl::StatusOr<Listing>& queue) const;
  std::string Describe(const absl::StatusOr<Listing>& queue) const;
  // Returns true if the wait is past its time limit and the attempt is not about to succeed.
  bool IsHopeless(const absl::StatusOr<Listing>& queue);
  // Throws Failure unless another process holds.
  void GiveUp(const absl::StatusOr<Listing>& queue) const;

  Tool& tool_;
  const Signals& signals_;
  const std::string name_;
  const bool on_terminal_;
  const Clock::time_point begun_ = Clock::now();
  std::optional<Clock::time_point> deadline_;
  std::optional<int> signal_;
  bool retry_ = false;
  std::optional<Obstacle> reported_;
  std::set<std::string> reported_errors_;  // since the last successful read
  std::string last_holder_;                // seen after the time limit
};

}  // namespace conclave::ctl
