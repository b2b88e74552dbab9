#include <fmt/format.h>

#include <cstring>
#include <optional>
#include <string_view>

#include "client/core/follow_members.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/command.h"
#include "client/ctl/elect/commands.h"
#include "client/ctl/elect/lease_flags.h"
#include "client/ctl/elect/while_held.h"
#include "client/ctl/wait.h"
#include "client/ctl/wait_for_hold.h"
#include "client/recipes/place.h"
#include "conclave/election.h"
#include "conclave/locks.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kElectTtl{60};  // etcdctl's
constexpr std::int64_t kDefaultTtlS = 10;

// Without `-- COMMAND`, the words `run NAME` are etcdctl's command for the name "run".
void WarnIfRunWasMeant(std::string_view command, const Words& words) {
  if (words.separated || words.before.size() != 2 || words.before[0] != "run") return;
  Warn(fmt::format(
      "\"run\" is taken as the name; to run a command, use: conclavectl {} run NAME -- COMMAND",
      command));
}

// Prints the key of the hold, and keeps it until a signal comes.
int KeepUntilSignal(Tool& tool, const Signals& signals, const Hold& hold,
                    const std::string& if_lost) {
  const auto key = ReadKey(tool, signals, &hold, hold.fence().key);
  if (!key.ok()) tool.Fail(key.status());
  if (key->kvs().empty()) throw Failure(kError, if_lost);
  tool.printer().Range(*key);
  std::optional<int> signal;
  Future<void> lost = hold.Lost();
  do {
    // This also completes during an outage, which the hold may survive.
    static_cast<void>(WaitOrSignal(hold.StopRequested(), signals, signal));
    if (!signal) signal = signals.Take();
    if (!signal && hold.shared()->stop_cause() != core::StopCause::kNone) {
      // The caller does the leader's work, and needs time to notice the exit.
      PrintNotice("Error: a step-down was requested; the key stays until its lease expires");
      ExitWithoutRelease(kInterrupted);
    }
  } while (!signal && !lost.WaitFor(std::chrono::milliseconds(100)));
  if (!signal) throw Failure(kError, if_lost);
  Release(tool, hold);
  return kDone;
}

class Elect : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("-l,--listen", listen_, "print the leader without campaigning");
    flags.Switch("--status", status_, "print the leader and the waiting candidates");
    flags.Switch("--sidecar", sidecar_, "revoke the leases of dead containers on this machine");
    flags.Switch("--step-down", step_down_, "ask the leader to finish, and wait until it has");
    flags.Switch("--force", step_.force,
                 "with --step-down, end the renewals at once, for a leader that hangs");
    flags.Seconds("--wait", step_.wait,
                  "with --step-down, wait this long (default: the TTL and 35s)");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (!step_down_ && (step_.force || step_.wait)) {
      throw Failure(kBadArguments, "--force and --wait need --step-down");
    }
    if (sidecar_) {
      if (words.empty() && !status_ && !step_down_ && !listen_) return RunSidecar(tool);
      throw Failure(kBadArguments, "--sidecar takes no election name and no other action");
    }
    if (status_ || step_down_) {
      if (words.size() != 1 || words[0].empty() || listen_ || (status_ && step_down_)) {
        throw Failure(kBadArguments,
                      "give one election name, and one of --status, --step-down and --listen");
      }
      return status_ ? PrintElection(tool, words[0]) : AskToStepDown(tool, words[0], step_);
    }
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
    if (!listen_) WarnIfRunWasMeant("elect", all);
    AwaitTlsFiles(tool);
    const Signals signals;
    tool.printer();
    core::FollowCheckedMembers(tool.client());
    ConnectionObserver outages = ReportOutages(tool.client(), words[0]);
    if (listen_) return Observe(tool, signals, words[0]);
    const Election election(tool.client(), words[0], {.value = words[1], .ttl = kElectTtl});
    std::optional<int> signal;
    const auto hold = WaitOrSignal(election.Campaign(), signals, signal);
    outages.Cancel();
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
      auto answer = ReadKey(tool, signals, nullptr, now->leader->fence.key, now->revision);
      // That revision may be compacted.
      if (!answer.ok()) answer = ReadKey(tool, signals, nullptr, now->leader->fence.key);
      if (!answer.ok()) tool.Fail(answer.status());
      answer->clear_count();
      if (!answer->kvs().empty()) tool.printer().Range(*answer);
    }
  }

  bool listen_ = false;
  bool status_ = false;
  bool sidecar_ = false;
  bool step_down_ = false;
  StepDownFlags step_;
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
    WarnIfRunWasMeant("lock", all);
    AwaitTlsFiles(tool);
    const Signals signals;
    tool.printer();
    core::FollowCheckedMembers(tool.client());
    ConnectionObserver outages = ReportOutages(tool.client(), words[0]);
    std::optional<int> signal;
    const auto hold =
        WaitOrSignal(Mutex(tool.client(), words[0], {.ttl = ttl}).Lock(), signals, signal);
    outages.Cancel();
    if (!hold.ok()) tool.Fail(hold.status());
    if (words.size() == 1) return KeepUntilSignal(tool, signals, *hold, "session expired");
    const auto key = ReadKey(tool, signals, &*hold, hold->fence().key);
    if (!key.ok()) tool.Fail(key.status());
    const int status =
        RunWhileHeld(tool, signals, *hold, {.ttl = ttl},
                     {.arguments = {words.begin() + 1, words.end()},
                      .environment = LockEnvironment(*hold, key->header().revision()),
                      .has_input = false});
    if (status > kSignalStatusBase) {
      throw Failure(status, fmt::format("signal: {}", strsignal(status - kSignalStatusBase)));
    }
    if (status != 0) throw Failure(status, fmt::format("exit status {}", status));
    return kDone;
  }

 private:
  std::int64_t ttl_s_ = kDefaultTtlS;
};

}  // namespace

std::vector<CommandEntry> HoldCommands() {
  return {
      {"elect", "<name> [proposal]", "Campaigns in an election, or prints its leader", Make<Elect>},
      {"elect run", "<name> -- command ...", "Runs a command on the elected leader only",
       MakeElectRun},
      {"lock", "<name> [command ...]", "Acquires a lock and holds it until interrupted",
       Make<Lock>},
      {"lock run", "<name> -- command ...", "Runs a command while holding a lock", MakeLockRun},
      {"candidate", "<name>", "Campaigns for its parent process, over a line protocol",
       MakeCandidate},
      {"group join", "<group> <id> [value]", "Keeps a key in a group until interrupted",
       MakeGroupJoin}};
}

}  // namespace conclave::ctl
