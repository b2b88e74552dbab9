#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <optional>

#include "client/ctl/command.h"
#include "client/ctl/go_text.h"
#include "client/ctl/guard/guarded_command.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/wait.h"
#include "client/ctl/wait_for_hold.h"
#include "conclave/election.h"
#include "conclave/locks.h"

namespace conclave::ctl {
namespace {

constexpr int kSignalBase = 128;
constexpr std::chrono::seconds kElectTtl{60};  // etcdctl's
constexpr std::int64_t kDefaultTtlS = 10;

std::chrono::milliseconds TtlOf(std::int64_t seconds) {
  if (seconds <= 0) throw Failure(kBadArguments, "--ttl must be a number of seconds above 0");
  return std::chrono::seconds(seconds);
}

absl::StatusOr<wire::RangeResponse> ReadKey(Tool& tool, const std::string& key,
                                            std::int64_t revision = 0) {
  wire::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  return Tool::CallOn<wire::RangeResponse>(tool.client(), "KV/Range", request);
}

void Release(Tool& tool, const Hold& hold) {
  const absl::Status released = hold.Release().Wait();
  if (!released.ok()) tool.Fail(released);
}

// Prints the key of the hold, and keeps it until a signal comes.
int KeepUntilSignal(Tool& tool, const Signals& signals, const Hold& hold,
                    const std::string& if_lost) {
  const auto key = ReadKey(tool, hold.fence().key);
  if (!key.ok()) tool.Fail(key.status());
  if (key->kvs().empty()) throw Failure(kError, if_lost);
  tool.printer().Range(*key);
  std::optional<int> signal;
  static_cast<void>(WaitOrSignal(hold.Lost(), signals, signal));
  if (!signal) throw Failure(kError, if_lost);
  Release(tool, hold);
  return kDone;
}

// Runs the command while the hold lasts, then gives the hold up.
CommandEnd RunWhileHeld(Tool& tool, const Signals& signals, const Hold& hold,
                        std::chrono::milliseconds ttl, const CommandToGuard& command) {
  const auto end = RunGuarded(command, signals, ttl, [&hold] { return hold.TimeLeft(); });
  if (!end.ok()) tool.Fail(end.status());
  if (end->survivors) {
    Warn(
        "cannot kill some processes of the command: they belong to another user, or are blocked "
        "in the kernel");
  } else if (end->cut_short) {
    Warn("terminated processes that were still running after the command had exited");
  }
  if (end->lost) return *end;
  if (const absl::Status released = hold.Release().Wait(); !released.ok()) {
    Warn(fmt::format("cannot delete {} ({}); it expires within {} s", hold.fence().key,
                     Tool::TextOf(released), ttl.count() / 1000));
  }
  return *end;
}

[[noreturn]] void FailLost(const Hold& hold) {
  throw Failure(kInterrupted, "lost " + hold.fence().key + ", so the command was terminated",
                "The cluster could not be reached in time, or the key was deleted. Run the command "
                "again to rejoin the queue.");
}

using Variables = std::vector<std::pair<std::string, std::string>>;

// The variables of etcdctl's `lock`, and the fence.
Variables LockEnvironment(const Hold& hold, std::int64_t revision) {
  return {{"CONCLAVE_FENCE", hold.fence().ToString()},
          {"ETCD_LOCK_KEY", hold.fence().key},
          {"ETCD_LOCK_REV", std::to_string(revision)}};
}

// Keeps connections from taking the number of a closed standard stream, where warnings would be
// written to them. The streams are still closed in the command.
void ReserveStandardDescriptors() {
  int fd = 0;
  do {
    fd = open("/dev/null", O_RDWR | O_CLOEXEC);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

void CheckNotNegative(std::string_view flag, std::optional<std::chrono::nanoseconds> value) {
  if (value && value->count() < 0) {
    throw Failure(kBadArguments, fmt::format("{} must not be negative", flag));
  }
}

// Rounds up to whole seconds, with a warning if that changes the duration.
std::chrono::seconds LeaseSeconds(std::string_view flag, std::chrono::nanoseconds duration) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(duration);
  if (seconds != duration && duration.count() > 0) {
    Warn(fmt::format("{} {} is rounded up to {}s, because leases last whole seconds", flag,
                     DurationText(duration), seconds.count()));
  }
  return seconds;
}

class Elect : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("-l,--listen", listen_, "print the leader without campaigning");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1 && words.size() != 2) {
      throw Failure(kBadArguments,
                    "elect takes one election name argument and an optional proposal argument",
                    "To run a command as the leader: conclavectl elect run NAME -- COMMAND");
    }
    if (words.size() == 1 && !listen_) {
      throw Failure(kBadArguments, "no proposal argument but -l not set");
    }
    if (words.size() == 2 && listen_) {
      throw Failure(kBadArguments, "proposal given but -l is set");
    }
    const Signals signals;
    tool.printer();
    if (listen_) return Observe(tool, signals, words[0]);
    const Election election(tool.client(), words[0], {.value = words[1], .ttl = kElectTtl});
    std::optional<int> signal;
    const auto hold = WaitOrSignal(election.Campaign(), signals, signal);
    if (!hold.ok()) tool.Fail(hold.status());
    return KeepUntilSignal(tool, signals, *hold, "elect: session expired");
  }

 private:
  static int Observe(Tool& tool, const Signals& signals, const std::string& name) {
    Observer observer = Election(tool.client(), name).Observe();
    while (true) {
      std::optional<int> signal;
      const auto now = WaitOrSignal(observer.Next(), signals, signal);
      if (signal) return kDone;
      if (!now.ok()) tool.Fail(now.status());
      if (!now->leader) continue;
      auto answer = ReadKey(tool, now->leader->fence.key, now->revision);
      if (!answer.ok()) answer = ReadKey(tool, now->leader->fence.key);  // that one is compacted
      if (!answer.ok()) tool.Fail(answer.status());
      answer->clear_count();
      if (!answer->kvs().empty()) tool.printer().Range(*answer);
    }
  }

  bool listen_ = false;
};

class Lock : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.WholeSeconds("--ttl", ttl_s_, "time until the lock expires if this process is lost");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) {
      throw Failure(kBadArguments,
                    "lock takes a lock name argument and an optional command to execute");
    }
    const std::chrono::milliseconds ttl = TtlOf(ttl_s_);
    const Signals signals;
    tool.printer();
    std::optional<int> signal;
    const auto hold =
        WaitOrSignal(Mutex(tool.client(), words[0], {.ttl = ttl}).Lock(), signals, signal);
    if (!hold.ok()) tool.Fail(hold.status());
    if (words.size() == 1) return KeepUntilSignal(tool, signals, *hold, "session expired");
    const auto key = ReadKey(tool, hold->fence().key);
    if (!key.ok()) tool.Fail(key.status());
    const CommandEnd end =
        RunWhileHeld(tool, signals, *hold, ttl,
                     {.arguments = {words.begin() + 1, words.end()},
                      .environment = LockEnvironment(*hold, key->header().revision()),
                      .has_input = false});
    if (end.lost) FailLost(*hold);
    if (end.status > kSignalBase) {
      throw Failure(end.status, fmt::format("signal: {}", strsignal(end.status - kSignalBase)));
    }
    if (end.status != 0) throw Failure(end.status, fmt::format("exit status {}", end.status));
    return kDone;
  }

 private:
  std::int64_t ttl_s_ = kDefaultTtlS;
};

// `elect run` and `lock run`: transparent wrappers, which print nothing unless something is wrong.
class RunCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Seconds("--ttl", ttl_, "time until another machine takes over if this one is lost");
    flags.Seconds("--wait", wait_, "stop waiting after this time, such as 30 or 1m30s");
    flags.Number("-E,--conflict-exit-code", conflict_status_, "exit status if the wait times out");
  }

  int Run(Tool& tool, const Words& words) override {
    if (words.before.size() != 1 || words.after.empty()) {
      throw Failure(kBadArguments, "`run` takes a name, -- and a command",
                    "For example: conclavectl lock run backups -- rsync -a /data /backup");
    }
    const auto ttl = TtlOf(LeaseSeconds("--ttl", *ttl_).count());
    CheckNotNegative("--wait", wait_);
    if (conflict_status_ < 0 || conflict_status_ > 255) {
      throw Failure(kBadArguments, "--conflict-exit-code must be between 0 and 255");
    }
    ReserveStandardDescriptors();
    const Signals signals(Signals::Set::kForwarded);
    tool.client();  // may prompt for a password, which does not count as waiting
    HoldWaiter waiter(tool, signals, words.before[0], wait_);
    CommandToGuard command{.arguments = words.after, .environment = {}};
    const std::optional<Hold> hold = Acquire(tool, waiter, ttl, command.environment);
    // With a third of the TTL or less, the guardian would terminate the command at once.
    const bool starts = hold && waiter.WaitForTime(*hold, ttl / 2);
    if (!starts) CancelReservation(tool);
    if (waiter.signal()) return kSignalBase + *waiter.signal();
    if (!hold) return static_cast<int>(conflict_status_);
    if (!starts) {
      throw Failure(kInterrupted, "lost " + hold->fence().key + " before the command started");
    }
    const CommandEnd end = RunWhileHeld(tool, signals, *hold, ttl, command);
    if (end.lost) FailLost(*hold);
    return end.status;
  }

 protected:
  // Returns the hold and sets the command's variables, or returns nothing if the waiter gave up.
  virtual std::optional<Hold> Acquire(Tool& tool, HoldWaiter& waiter, std::chrono::milliseconds ttl,
                                      Variables& variables) = 0;
  // Undoes what Acquire did for a command that will not start.
  virtual void CancelReservation(Tool&) {}

  std::optional<std::chrono::nanoseconds> wait_;

 private:
  std::optional<std::chrono::nanoseconds> ttl_ = std::chrono::seconds(kDefaultTtlS);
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
  std::optional<Hold> Acquire(Tool& tool, HoldWaiter& waiter, std::chrono::milliseconds ttl,
                              Variables& variables) override {
    const Mutex mutex(tool.client(), waiter.name(), {.ttl = ttl});
    const std::string reservation = waiter.name() + "/hold-at-least";
    const bool once = wait_ && wait_->count() == 0;
    while (true) {
      std::optional<Hold> hold = once ? waiter.Try(mutex.TryLock()) : waiter.Wait(mutex.Lock());
      if (!hold) return std::nullopt;
      const auto reserved = ReadKey(tool, reservation);
      if (!reserved.ok()) tool.Fail(reserved.status());
      if (reserved->kvs().empty() || reserved->kvs(0).lease() == 0) {
        if (at_least_ && at_least_->count() > 0) Reserve(tool, *hold, reservation);
        variables = LockEnvironment(*hold, reserved->header().revision());
        return hold;
      }
      // This process was in the queue before the previous holder made its reservation.
      Release(tool, *hold);
    }
  }

  void CancelReservation(Tool& tool) override {
    if (reservation_lease_ == 0) return;
    wire::LeaseRevokeRequest revoke;
    revoke.set_id(reservation_lease_);
    static_cast<void>(
        Tool::CallOn<wire::LeaseRevokeResponse>(tool.client(), "Lease/LeaseRevoke", revoke));
  }

 private:
  void Reserve(Tool& tool, const Hold& hold, const std::string& key) {
    wire::LeaseGrantRequest grant;
    grant.set_ttl(std::chrono::ceil<std::chrono::seconds>(*at_least_).count());
    reservation_lease_ = tool.Call<wire::LeaseGrantResponse>("Lease/LeaseGrant", grant).id();
    const auto put = hold.Put(key, HostName(), {.lease = reservation_lease_}).Wait();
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
  void AddFlags(Flags& flags) override {
    RunCommand::AddFlags(flags);
    flags.Text("--value", value_, "the value that observers of the election see");
  }

 protected:
  std::optional<Hold> Acquire(Tool& tool, HoldWaiter& waiter, std::chrono::milliseconds ttl,
                              Variables& variables) override {
    const Election election(tool.client(), waiter.name(), {.value = value_, .ttl = ttl});
    std::optional<Hold> hold = waiter.Wait(election.Campaign());
    if (hold) variables = {{"CONCLAVE_FENCE", hold->fence().ToString()}};
    return hold;
  }

 private:
  std::string value_ = HostName();
};

}  // namespace

std::vector<CommandEntry> HoldCommands() {
  return {
      {"elect", "<name> [proposal]", "Campaigns in an election, or prints its leader", Make<Elect>},
      {"elect run", "<name> -- command ...", "Runs a command on the elected leader only",
       Make<ElectRun>},
      {"lock", "<name> [command ...]", "Acquires a lock and holds it until interrupted",
       Make<Lock>},
      {"lock run", "<name> -- command ...", "Runs a command while holding a lock", Make<LockRun>}};
}

}  // namespace conclave::ctl
