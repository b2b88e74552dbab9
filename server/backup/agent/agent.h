// What the two halves of the backup agent share. The Recorder archives events, and the Snapshotter
// saves, verifies and prunes snapshots on another thread, so that neither delays the other. Both
// take time and randomness from here, so tests run them step by step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "absl/functional/function_ref.h"

namespace conclave::backup {

struct AgentOptions {
  int64_t interval_ms = 10'000;
  int64_t snapshot_every_ms = 24 * 3'600'000;
  int64_t keep_ms = 7 * 24 * 3'600'000;
  size_t segment_bytes = 4 << 20;  // of events, at which a segment or its part is uploaded early
  size_t part_bytes = 16 << 20;    // of a snapshot
};

// Times are Unix milliseconds, and 0 if there is none yet.
struct AgentStatus {
  // Written by the Recorder.
  uint64_t session = 0;  // grows whenever it resumes, changes the timeline or skips a gap
  std::string timeline;
  int64_t cluster_revision = 0;
  int64_t archived_revision = 0;
  int64_t restorable_ms = 0;  // the newest mark that can be restored
  uint64_t segments = 0;
  uint64_t gaps = 0;
  uint64_t record_failures = 0;
  uint64_t outages = 0;  // grows whenever an upload succeeds after a failure
  // Written by the Snapshotter.
  uint64_t covered_session = 0;  // a snapshot makes the segments of this session restorable
  int64_t snapshot_ms = 0;
  int64_t verified_ms = 0;
  uint64_t archive_bytes = 0;
  uint64_t snapshot_failures = 0;
  uint64_t verification_failures = 0;
};

// Any thread may use it, and call its functions.
class Agent {
 public:
  AgentOptions options;
  std::function<int64_t()> now_ms;  // the wall clock
  std::function<uint64_t()> random;
  std::function<void(const std::string& line)> log;

  // Returns a copy of the status.
  AgentStatus status() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }
  // Changes the status atomically.
  void Update(absl::FunctionRef<void(AgentStatus&)> change) {
    const std::lock_guard lock(mutex_);
    change(status_);
  }
  // Returns true if `period_ms` has passed since `since_ms`, or if the clock was set back.
  bool HasPassed(int64_t since_ms, int64_t period_ms) const {
    const int64_t elapsed = now_ms() - since_ms;
    return elapsed >= period_ms || elapsed < 0;
  }

 private:
  mutable std::mutex mutex_;
  AgentStatus status_;
};

}  // namespace conclave::backup
