#include "raft/replica/log_watchdog.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {

namespace {

constexpr int kLooksMax = 10;
constexpr int kFirstWarningLooks = 2;
constexpr int kLooksPerWarning = 30;

}  // namespace

LogWatchdog::LogWatchdog(LogWatchdogOptions options, Executor* lane, Hooks hooks)
    : options_(std::move(options)), lane_(lane), hooks_(std::move(hooks)) {}

LogWatchdog::~LogWatchdog() {
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

void LogWatchdog::WriteStarted() {
  if (!writing()) moved_at_ = lane_->Now();
  ++started_;
  if (timer_ != 0) return;
  done_at_last_look_ = done_;
  LookLater();
}

void LogWatchdog::WriteDone() {
  if (looks_in_vain_ >= kFirstWarningLooks) {
    hooks_.warn(fmt::format("the disk of {} responds again after {:.1f} s", options_.directory,
                            ToSeconds(WaitingFor())));
  }
  // Writes that share a sync complete together, and only the first of them shows its duration.
  const Instant now = lane_->Now();
  if (done_ >= shares_sync_until_) {
    last_write_took_ = now - moved_at_;
    shares_sync_until_ = started_;
  } else {
    last_write_took_ = std::max(last_write_took_, now - moved_at_);
  }
  ++done_;
  moved_at_ = now;
  awaits_space_ = false;
  looks_in_vain_ = 0;
  looks_alone_ = 0;
}

Duration LogWatchdog::WaitingFor() const {
  return writing() ? lane_->Now() - moved_at_ : Duration::zero();
}

Duration LogWatchdog::hung_for() const {
  return looks_in_vain_ >= kFirstWarningLooks ? WaitingFor() : Duration::zero();
}

bool LogWatchdog::is_blocked() const { return awaits_space_ || looks_in_vain_ >= kLooksMax; }

Duration LogWatchdog::LookInterval() const { return options_.stall_max / kLooksMax; }

void LogWatchdog::LookLater() {
  timer_ = lane_->RunAt(lane_->Now() + LookInterval(), [this] {
    timer_ = 0;
    Look();
  });
}

void LogWatchdog::Look() {
  if (!writing()) return;  // nothing to look after until the next write
  const bool moved = std::exchange(done_at_last_look_, done_) != done_;
  awaits_space_ = !moved && disk_full_;
  LookLater();
  if (moved || disk_full_) {
    looks_in_vain_ = 0;
    looks_alone_ = 0;
    return;
  }
  if (++looks_in_vain_ % kLooksPerWarning == kFirstWarningLooks) {
    hooks_.warn(fmt::format("the disk of {} has completed no write for {:.0f} s: check the disk{}",
                            options_.directory, ToSeconds(WaitingFor()),
                            options_.exits ? "; this member exits only if the other voters can "
                                             "continue without it"
                                           : ""));
  }
  if (!options_.exits) return;
  hooks_.ask_peers(LookInterval(), [this, done = done_](bool others_work) {
    if (done == done_ && !disk_full_) OnPeersAnswered(others_work);
  });
}

void LogWatchdog::OnPeersAnswered(bool others_work) {
  if (!others_work && !SEEDED_BUG(kStallOfAllDisksExits)) return;
  if (++looks_alone_ < kLooksMax || SEEDED_BUG(kHungDiskEndured)) return;
  SIM_REACHED("stages.log.disk_hangs");
  Fatal(
      fmt::format("a WAL write has not completed for {:.3g} s: the disk of {} is not responding; "
                  "check the disk, then restart this member",
                  ToSeconds(options_.stall_max), options_.directory));
}

}  // namespace conclave::server
