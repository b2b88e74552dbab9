// `elect run` and `lock run`.
#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "client/core/fast_failover.h"
#include "client/core/follow_members.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/elect/commands.h"
#include "client/ctl/elect/lease_flags.h"
#include "client/ctl/elect/record_sweeper.h"
#include "client/ctl/elect/while_held.h"
#include "client/ctl/reservation.h"
#include "client/ctl/wait_for_hold.h"
#include "conclave/election.h"
#include "conclave/locks.h"

namespace conclave::ctl {
namespace {

// Keeps connections from taking the number of a closed standard stream, where warnings would be
// written to them. The streams are still closed in the command.
void ReserveStandardDescriptors() {
  int fd = 0;
  do {
    fd = open("/dev/null", O_RDWR | O_CLOEXEC);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

// Starts the watcher of this process, and returns the socket to it.
int StartWatcher(Tool& tool, const LeaseFlags& lease) {
  core::FastFailover& failover = *core::FastFailover::Of(tool.client());
  std::optional<core::LeaseRecord> record;
  // Descendants can close the record. Only the death of PID 1 makes the kernel kill them all.
  if (getpid() == 1) {
    record = lease.CreateRecord(tool.client());
  } else if (!core::ConfiguredRecordFolder().empty()) {
    Warn("the TTL applies if the container dies, because conclavectl is not its first process");
  }
  // The guardian and the command inherit this copy, so the proof also waits for their exit.
  constexpr int kAboveShellDescriptors = 100;
  if (record && fcntl(record->file.get(), F_DUPFD, kAboveShellDescriptors) < 0) record.reset();
  const absl::Status started = failover.Start({.delay = lease.delay(), .program = "/proc/self/exe"},
                                              record ? record->path : "");
  if (!started.ok()) throw Failure(kError, std::string(started.message()));
  core::KeepReady(tool.client());
  if (record) failover.Attach(*std::move(record));
  return failover.socket();
}

// A transparent wrapper, which prints nothing unless something is wrong.
class RunCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    lease_.AddTo(flags);
    flags.Seconds("--wait", wait_, "stop waiting after this time, such as 30 or 1m30s");
    flags.Number("-E,--conflict-exit-code", conflict_status_, "exit status if the wait times out");
  }

  int Run(Tool& tool, const Words& words) override {
    if (words.before.size() != 1 || words.before[0].empty() || words.after.empty()) {
      throw Failure(kBadArguments, "`run` takes a name, -- and a command",
                    "For example: conclavectl lock run backups -- rsync -a /data /backup");
    }
    lease_.Validate();
    health_.Validate(HealthFlags());
    const std::chrono::milliseconds ttl = lease_.ttl();
    CheckNotNegative("--wait", wait_);
    CheckNotNegative("--grace", grace_);
    if (conflict_status_ < 0 || conflict_status_ > 255) {
      throw Failure(kBadArguments, "--conflict-exit-code must be between 0 and 255");
    }
    ReserveStandardDescriptors();
    if (!wait_) AwaitTlsFiles(tool);
    const Signals signals(Signals::Set::kForwarded);
    // This may prompt for a password, which does not count as waiting.
    core::FollowCheckedMembers(tool.client());
    CommandToGuard command{.arguments = words.after, .environment = {}, .rules = process_rules_};
    if (lease_.fast_failover()) command.watcher = StartWatcher(tool, lease_);
    const std::jthread sweeper = SweepRecords(tool.client(), Sweep::kPredecessors);
    std::signal(SIGCHLD, SIG_IGN);  // reaps a container's orphans during the wait
    HoldWaiter waiter(tool, signals, words.before[0], wait_);
    // Only ExitWithoutRelease leaves this function while the command may still run.
    const absl::Cleanup record_end = [&tool] { RecordEndOfWork(tool.client()); };
    const std::optional<Hold> hold = Acquire(tool, signals, waiter, ttl, command.environment);
    // With a third of the TTL or less, the guardian would terminate the command at once.
    const bool starts = hold && waiter.WaitForTime(*hold, ttl / 2);
    std::signal(SIGCHLD, SIG_DFL);
    if (!starts) CancelReservation(tool);
    if (waiter.signal()) return kSignalStatusBase + *waiter.signal();
    if (!hold) return static_cast<int>(conflict_status_);
    if (!starts) {
      throw Failure(kInterrupted, "lost " + hold->fence().key + " before the command started");
    }
    return RunWhileHeld(
        tool, signals, *hold,
        {.ttl = ttl, .crash_delay = lease_.delay(), .health = health_, .grace = grace_}, command);
  }

 protected:
  // Returns the hold and sets the command's variables, or returns nothing if the waiter gave up.
  virtual std::optional<Hold> Acquire(Tool& tool, const Signals& signals, HoldWaiter& waiter,
                                      std::chrono::milliseconds ttl, Variables& variables) = 0;
  // Undoes what Acquire did for a command that will not start.
  virtual void CancelReservation(Tool&) {}

  std::optional<std::chrono::nanoseconds> wait_;
  HealthFlags health_;
  ProcessRules process_rules_;
  std::optional<std::chrono::nanoseconds> grace_;

 private:
  LeaseFlags lease_;
  std::int64_t conflict_status_ = kNotAcquired;
};

// --hold-at-least puts a second key into the lock's queue, on a lease that is never renewed. That
// key keeps the lock taken whatever happens to this process.
class LockRun : public RunCommand {
 public:
  void AddFlags(Flags& flags) override {
    RunCommand::AddFlags(flags);
    flags.Switch("--try", try_, "exit at once if the lock is held, as --wait 0 does");
    flags.Seconds("--hold-at-least", at_least_,
                  "keep the lock taken for this time after the command starts, even if it exits");
  }

  int Run(Tool& tool, const Words& words) override {
    if (try_ && wait_) throw Failure(kBadArguments, "--try and --wait cannot be combined");
    if (try_) wait_.emplace(0);
    CheckNotNegative("--hold-at-least", at_least_);
    if (at_least_) at_least_ = LeaseSeconds("--hold-at-least", *at_least_);
    return RunCommand::Run(tool, words);
  }

 protected:
  std::optional<Hold> Acquire(Tool& tool, const Signals& signals, HoldWaiter& waiter,
                              std::chrono::milliseconds ttl, Variables& variables) override {
    const Mutex mutex(tool.client(), waiter.name(), {.ttl = ttl});
    const std::string reservation = ReservationKey(waiter.name());
    const bool once = wait_ && wait_->count() == 0;
    while (true) {
      std::optional<Hold> hold = once ? waiter.Try(mutex.TryLock()) : waiter.Wait(mutex.Lock());
      if (waiter.TakeRetry()) hold = waiter.Wait(mutex.Lock());
      if (!hold) return std::nullopt;
      const auto reserved = ReadKey(tool, signals, &*hold, reservation);
      if (!reserved.ok()) tool.Fail(reserved.status());
      if (reserved->kvs().empty() || reserved->kvs(0).lease() == 0) {
        if (at_least_ && at_least_->count() > 0) Reserve(tool, signals, *hold, reservation);
        variables = LockEnvironment(*hold, reserved->header().revision());
        return hold;
      }
      // This process was in the queue before the previous holder made its reservation.
      Release(tool, *hold);
    }
  }

  void CancelReservation(Tool& tool) override {
    if (reservation_lease_ == 0) return;
    static_cast<void>(RevokeLease(tool.client(), reservation_lease_).Wait());
  }

 private:
  void Reserve(Tool& tool, const Signals& signals, const Hold& hold, const std::string& key) {
    wire::LeaseGrantRequest grant;
    grant.set_id(ReservationLeaseId());
    grant.set_ttl(std::chrono::ceil<std::chrono::seconds>(*at_least_).count());
    reservation_lease_ = tool.Call<wire::LeaseGrantResponse>("Lease/LeaseGrant", grant).id();
    const std::string value = ReservationValue(HostName(), *at_least_);
    absl::StatusOr<Written> put;
    do {
      put = hold.Put(key, value, {.lease = reservation_lease_}).Wait();
    } while (!MayBeApplied(put.status()) && PauseToRetry(put.status(), signals, &hold));
    if (put.ok()) return;
    // The put may have been applied, and would keep other machines from running the command.
    CancelReservation(tool);
    tool.Fail(put.status(), kError, "cannot reserve the lock for --hold-at-least: {}");
  }

  bool try_ = false;
  std::int64_t reservation_lease_ = 0;
  std::optional<std::chrono::nanoseconds> at_least_;
};

class ElectRun : public RunCommand {
 public:
  ElectRun() {
    process_rules_.is_service = true;
    grace_ = Election::kDefaultGrace;
  }

  void AddFlags(Flags& flags) override {
    RunCommand::AddFlags(flags);
    flags.Text("--value", value_, "the value that observers of the election see");
    flags.Switch("--signal-main-only", process_rules_.signal_main_only,
                 "forward signals to the command's first process, and not to its workers");
    flags.Seconds("--grace", grace_,
                  "keep renewing the lease for this time after SIGTERM or a step-down");
    health_.AddTo(flags);
  }

 protected:
  std::optional<Hold> Acquire(Tool& tool, const Signals&, HoldWaiter& waiter,
                              std::chrono::milliseconds ttl, Variables& variables) override {
    const Election election(tool.client(), waiter.name(), {.value = value_, .ttl = ttl});
    std::optional<Hold> hold = waiter.Wait(election.Campaign());
    if (hold) variables = {{"CONCLAVE_FENCE", hold->fence().ToString()}};
    return hold;
  }

 private:
  std::string value_ = HostName();
};

}  // namespace

std::unique_ptr<Command> MakeElectRun() { return Make<ElectRun>(); }
std::unique_ptr<Command> MakeLockRun() { return Make<LockRun>(); }

}  // namespace conclave::ctl
