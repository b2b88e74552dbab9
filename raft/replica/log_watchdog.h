// Watches the disk under the log. If it hangs while a quorum of the other voters has working disks,
// the process exits: its clients then move, and an operator or a spare can replace it. Otherwise
// no client would gain, so the member warns and waits. The raft stage reports each write to the
// log. Main event loop.
//
// It checks several times while a write is in progress, and counts checks instead of time. A
// process that was suspended has checked at most once, so it does not exit for that.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/time.h"

namespace conclave::server {

struct LogWatchdogOptions {
  Duration stall_max = Seconds(10);  // without a completed write, while the other disks work
  std::string directory = {};        // of the log, for messages
  bool exits = true;                 // or only warns
};

class LogWatchdog {
 public:
  using Answer = absl::AnyInvocable<void(bool others_work)>;
  struct Hooks {
    // Finds out whether the other voters are a quorum in which each disk has a latency below
    // `stalled_after`. Must not call `done` after the watchdog is destroyed.
    std::function<void(Duration stalled_after, Answer done)> ask_peers;
    std::function<void(std::string_view line)> warn;
  };

  LogWatchdog(LogWatchdogOptions options, Executor* lane, Hooks hooks);
  ~LogWatchdog();
  LogWatchdog(const LogWatchdog&) = delete;
  LogWatchdog& operator=(const LogWatchdog&) = delete;

  void WriteStarted();
  void WriteDone();
  bool writing() const { return started_ != done_; }

  // The log's own disk is full, as far as the log knows: what it writes may wait for room, which is
  // no hang. What else is short of space, on whichever disk, is no reason to endure one.
  void SetDiskFull(bool full) { disk_full_ = full; }

  // Returns the duration of the latest write, or of the one in progress if that is longer.
  Duration latency() const { return std::max(last_write_took_, WaitingFor()); }
  // Returns for how long no write has completed, or zero until the watchdog has warned of that.
  Duration hung_for() const;
  // Returns true if a write waits for space, or has been waiting for stall_max.
  bool is_blocked() const;

 private:
  Duration WaitingFor() const;
  Duration LookInterval() const;
  void LookLater();
  void Look();
  void OnPeersAnswered(bool others_work);

  const LogWatchdogOptions options_;
  Executor* const lane_;
  const Hooks hooks_;
  bool disk_full_ = false;
  bool awaits_space_ = false;
  uint64_t started_ = 0;
  uint64_t done_ = 0;
  uint64_t done_at_last_look_ = 0;
  Instant moved_at_;
  Duration last_write_took_{};
  uint64_t shares_sync_until_ = 0;  // the writes up to this one may have been in the latest sync
  int looks_in_vain_ = 0;           // in a row
  int looks_alone_ = 0;             // those of them at which the other disks worked
  TimerId timer_ = 0;
};

}  // namespace conclave::server
