// The rate of a scrubber. A pass reads 4 MiB/s, except that the first one reads its first 64 MiB at
// 64 MiB/s. A long pause follows each pass.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/time.h"

namespace conclave::server {

class ScrubPace {
 public:
  static constexpr uint64_t kStepBytes = 256 << 10;
  static constexpr Duration kFastPause = Milliseconds(4);

  // Returns the pause after a step within a pass.
  Duration AfterStep() {
    const Duration pause = ++steps_ < kFastSteps ? kFastPause : kPause;
    pass_time_ += pause;
    return pause;
  }
  // Returns the pause after a pass, which is at least `least`.
  Duration AfterPass(Duration least) {
    steps_ = kFastSteps;
    return std::max<Duration>(least, kPausePerPass * std::exchange(pass_time_, {}));
  }

 private:
  static constexpr Duration kPause = Milliseconds(62);
  static constexpr uint64_t kFastSteps = 256;
  static constexpr int kPausePerPass = 20;

  uint64_t steps_ = 0;
  Duration pass_time_{};  // the sum of the pauses in this pass
};

}  // namespace conclave::server
