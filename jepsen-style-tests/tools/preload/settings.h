// What a member's disk and clocks are to be like. The test writes it into a file, which the library
// libconclave_faults.so maps in the member's process: so it can change while the member runs. Tests
// only. jepsen-style-tests/tools/cluster/preload.py writes the same layout. Any thread.
#pragma once

#include <atomic>
#include <cstdint>

namespace conclave::preload {

struct Settings {
  // The disk: everything below the directory that PRELOADED_FAULTS_DIRECTORY names.
  int64_t sync_takes_ns;  // longer than it would
  uint32_t disk_is_full;
  uint32_t disk_fails;
  // The clocks, from `since_ns` of the true CLOCK_MONOTONIC on: how much they are ahead by then,
  // and how much more each second. 0: they were never touched.
  int64_t since_ns;
  int64_t wall_ahead_ns;
  int64_t monotonic_ahead_ns;
  double drift;
};

enum class Fault { kSlowDisk, kFullDisk, kFailDisk, kClock };

struct ControlFile {
  // Counts changes. The latest is in `settings[changes % 2]`, so that a reader is never in the way.
  std::atomic<uint64_t> changes;
  std::atomic<int64_t> free_bytes;  // of a disk that is full: what was removed since
  Settings settings[2];
  std::atomic<int64_t> journal_error;  // the errno of a failed update of the undo journal, or 0
  std::atomic<uint64_t> hits[4];       // by Fault: the number of calls that it has affected
};

static_assert(sizeof(Settings) == 48 && sizeof(ControlFile) == 56 + 2 * 48);

// All zero as long as there is no file.
Settings CurrentSettings();
// nullptr if there is none, as in a program that the member runs.
ControlFile* Control();
// Counts a call that the fault has affected. There must be a control file.
void CountHit(Fault fault);
// Without a slash at the end; "" if there is none.
const char* FaultyDirectory();
// Returns true if the canonical path is that directory or is below it.
bool IsBelowFaultyDirectory(const char* path);
// Returns the same for an open file or directory.
bool IsOnFaultyDisk(int fd);

}  // namespace conclave::preload
