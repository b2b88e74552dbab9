// Measures real time in the tests of the kit. A fake holds its time back for the user's code during
// one second of real time, so on a slow machine a test cannot expect more than that.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace conclave::testing {

class Stopwatch {
 public:
  std::chrono::nanoseconds passed() const { return std::chrono::steady_clock::now() - begun_; }

  // Returns true if the fake may have stopped waiting for code that began after this stopwatch.
  bool CodeMayCountAsStuck() const { return passed() >= std::chrono::seconds(1); }

  // Returns true if `done` is true now. If the fake may have left the code behind, waits up to 60 s
  // for that.
  bool CodeHasRun(const std::function<bool()>& done) const {
    while (CodeMayCountAsStuck() && passed() < std::chrono::seconds(60) && !done()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return done();
  }

 private:
  const std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
};

}  // namespace conclave::testing
