// How long the client tries, and how long it waits before it tries again. Used by everything that
// repeats a request. Lane only.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/time.h"

namespace conclave::core {

// Of one call in what is repeated for as long as it takes.
inline constexpr Duration kRepeatedCall = Seconds(5);
// A member that leaves a call unanswered for this long on a fast link may be paused or cut off.
inline constexpr Duration kSilence = Seconds(1);
// Before keys are read again after a watch on them has failed, or members would be asked without
// end.
inline constexpr Duration kReadAgain = Milliseconds(50);
// Before a request is sent again that the store has had no room for.
inline constexpr Duration kUntilSpace = Seconds(1);
// What is left of a second, in which a handle may take its leave of the store.
inline constexpr Duration kFarewell = Milliseconds(900);

// How often a call authenticates. Once should be enough, but users may change meanwhile.
inline constexpr int kSignInsMax = 3;

// Returns a duration that the caller chose, limited to between 0 and 100 years. That fits in
// nanoseconds, even when the library adds two of them.
constexpr std::chrono::milliseconds Bounded(std::chrono::milliseconds duration) {
  return std::clamp<std::chrono::milliseconds>(duration, std::chrono::milliseconds(0),
                                               std::chrono::years(100));
}

// Longer pauses while nothing helps.
class Backoff {
 public:
  Duration Next() { return std::exchange(pause_, std::min(2 * pause_, kMax)); }
  void Reset() { pause_ = kMin; }

 private:
  static constexpr Duration kMin = Milliseconds(20);
  static constexpr Duration kMax = Seconds(1);

  Duration pause_ = kMin;
};

}  // namespace conclave::core
