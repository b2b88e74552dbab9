// The line on which a command shows the progress of a long operation, such as saving or restoring
// a snapshot. Scripts and logs never see it. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/posix_clock.h"
#include "base/progress.h"

namespace conclave {

// Returns true if `fd` is a terminal that can move its cursor: not a pipe, and not TERM=dumb.
bool IsLiveTerminal(int fd);

// Writes to the standard error if that is a live terminal, and not during its first second.
class ProgressLine {
 public:
  ProgressLine();
  ~ProgressLine() { Erase(); }
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  // Returns true if the standard error can show the line.
  bool is_live() const { return is_live_; }
  // Redraws the line, at most five times a second. `total` is 0 if it is unknown. If all of the
  // task amounts to `bytes`, the line includes a rate. Each task gets its own estimate.
  void Show(std::string_view task, uint64_t done, uint64_t total, uint64_t bytes = 0);
  // Returns a function that calls Show for a task that processes the file `path`, which may also
  // be a pipe or "-". The line must outlive the function.
  std::function<void(uint64_t done, uint64_t total)> ForFile(std::string task,
                                                             const std::string& path);
  // Removes the line until it is next drawn. Call it before you print anything else. Any thread.
  static void Erase();

 private:
  const bool is_live_;
  PosixClock clock_;
  const Instant started_at_;
  Instant next_at_{};
  std::string task_;
  ProgressEstimator estimator_;
};

}  // namespace conclave
