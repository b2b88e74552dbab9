#include "client/ctl/config/rollout.h"

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/wait.h"
#include "client/ctl/wait_for_hold.h"
#include "client/documents/json_text.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/controller.h"
#include "client/proto/rollout.pb.h"

namespace conclave::ctl {
namespace {

// Shows the progress of a rollout, and draws it again after each change.
class RolloutTable {
 public:
  void Show(const config::Stage& stage, const std::vector<ConfigInstance>& instances) {
    std::set<std::string> names;  // the processes of one host share a name
    std::map<std::string, std::set<std::string>> states;
    std::vector<std::string> lines(1);
    for (const ConfigInstance& instance : instances) {
      names.insert(instance.name);
      if (instance.version != stage.version.number) continue;
      states[instance.state].insert(instance.name);
      if (instance.reason.empty() || lines.size() > kTroublesMax) continue;
      lines.push_back(Coloured(STDOUT_FILENO, Colour::kRed,
                               fmt::format("  {} {}: {}", Visible(instance.name),
                                           Visible(instance.state), Visible(instance.reason))));
    }
    lines[0] = fmt::format("{} % of version {}: {} of {} instances run it", stage.percent,
                           stage.version.number, states["applied"].size(), names.size());
    for (const auto& [state, some] : states) {
      if (state != "applied") lines[0] += fmt::format(", {} {}", some.size(), Visible(state));
    }
    if (!stage.note.empty()) lines.push_back("  note: " + Visible(stage.note));
    if (std::exchange(lines_, lines) != lines) Draw();
  }

  void ShowWaiting(const std::string& reason) {
    waiting_ = reason;
    Draw();
  }

 private:
  static constexpr std::size_t kTroublesMax = 5;

  void Draw() {
    std::vector<std::string> lines = lines_;
    if (!waiting_.empty()) lines.push_back("  waiting: " + Visible(waiting_));
    text_.Show(lines);
  }

  std::vector<std::string> lines_;
  std::string waiting_;
  LiveText text_{LiveText::Place::kInline};
};

// Records the reason, which makes the cluster stop too. The cluster's own time limit starts again
// at each change of leader.
void MarkStopped(const Client& client, const std::string& name, std::int64_t version,
                 const std::string& reason) {
  while (true) {
    const auto pair = client.Get(config::StageKey(name)).Wait();
    absl::Status status = pair.status();
    if (pair.ok()) {
      auto stage = config::ParseStage(pair->has_value() ? (*pair)->value : "");
      if (!stage.ok() || stage->version.number != version || !stage->stopped.empty()) return;
      stage->stopped = reason;
      Txn txn;
      txn.If(Unchanged(**pair)).Then(PutOp((*pair)->key, config::ToJson(*stage)));
      status = client.Commit(std::move(txn)).Wait().status();
    }
    if (!status.ok()) return Warn("the cluster may continue the rollout: " + Tool::TextOf(status));
  }
}

// Returns true if nobody has resumed the rollout since a restore or recovery. Returns false if the
// server cannot tell, or if a signal arrives.
bool PrecedesRestore(const Client& client, const std::string& name, const Signals& signals,
                     std::optional<int>& signal) {
  constexpr std::string_view kMethod = "/conclavepb.Rollouts/Status";
  wire::ConfigurationRolloutStatusRequest request;
  request.set_name(name);
  request.set_key_prefix(NamespaceOf(client).prefix());
  while (!signal) {
    const auto response = Tool::Parse<wire::ConfigurationRolloutStatusResponse>(
        kMethod, WaitOrSignal(client.Call(kMethod, request.SerializeAsString()), signals, signal));
    if (response.ok()) return response->stopped() == config::kStoppedByRestore;
    if (!core::IsTemporary(response.status())) break;
    std::this_thread::sleep_for(core::PauseAfter(response.status()));
  }
  return false;
}

// Sets the callbacks that show the progress. With JSON output they only print warnings.
void ShowRolloutProgress(bool wants_json, ConfigRolloutOptions& options) {
  // Only callbacks use these, and they run one at a time.
  const auto table = wants_json ? nullptr : std::make_shared<RolloutTable>();
  const auto noted = std::make_shared<std::string>();
  options.progress = [table, noted](const ConfigStage& shown,
                                    const std::vector<ConfigInstance>& instances) {
    const auto& stage = static_cast<const config::Stage&>(shown);  // see RunController
    if (table != nullptr) return table->Show(stage, instances);
    if (std::exchange(*noted, stage.note) != stage.note && !noted->empty()) Warn(*noted);
  };
  if (table == nullptr) return;
  options.waiting = [table](const std::string& reason) { table->ShowWaiting(reason); };
}

class Resume : public Command {
 public:
  void AddFlags(Flags& flags) override { rollout_.Add(flags); }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config resume takes a name");
    WantsJson(tool);
    ConfigRolloutOptions options = rollout_.Options();
    const ConfigDetails details = ReadConfig(ConfigStore(tool.client()), words[0]);
    if (!details.stage.has_value()) {
      throw Failure(kError, fmt::format("no version of {} is being rolled out", words[0]));
    }
    options.version = details.stage->version.number;
    return FollowRollout(tool, words[0], std::move(options));
  }

 private:
  RolloutFlags rollout_;
};

// Runs every rollout whose name begins with the prefix, until a signal arrives.
class ConductAll : public Command {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() > 1) throw Failure(kBadArguments, "config conduct takes at most one prefix");
    const bool wants_json = WantsJson(tool);
    const std::string key = config::StageKey(words.empty() ? "" : words[0]);
    AwaitTlsFiles(tool);
    const Signals signals;
    core::FollowCheckedMembers(tool.client());
    const ConnectionObserver outages = ReportOutages(tool.client(), key);
    Watcher watcher = tool.client().Watch(Keys::Prefix(key));
    bool single = words.empty();
    bool prefix_checked = words.empty() || words[0].empty();
    while (true) {
      std::optional<int> signal;
      const auto changes = WaitOrSignal(watcher.Next(), signals, signal);
      if (signal) return kDone;
      if (absl::IsPermissionDenied(changes.status()) && !std::exchange(single, true)) {
        Warn(fmt::format("no permission for the prefix {}: conducting only {}", key, words[0]));
        watcher = tool.client().Watch(key);
        continue;
      }
      if (!changes.ok()) FailConfig(changes.status());
      // This comes after the first response, so that it does not wait for a server.
      if (!std::exchange(prefix_checked, true)) WarnOfUnusedPrefix(tool.client(), words[0]);
      for (const Event& event : changes->events) {
        if (event.deleted) continue;
        // Only a complete listing can have stages that were written before a restore.
        const bool restored =
            changes->reset && PrecedesRestore(tool.client(), NameOf(event.pair), signals, signal);
        if (signal) return kDone;
        Begin(tool.client(), event.pair, restored, wants_json);
      }
    }
  }

 private:
  struct Running {
    std::mutex mutex;
    std::set<std::pair<std::string, std::int64_t>> rollouts;  // names and creation revisions
  };

  static void Log(bool as_json, const std::string& name, const std::string& text) {
    const nlohmann::json event{{"name", name}, {"message", text}};
    Print(as_json ? config::JsonText(event) + "\n"
                  : fmt::format("{}: {}\n", Visible(name), Visible(text)));
  }

  static std::string NameOf(const KeyValue& stage) {
    return stage.key.substr(config::StageKey("").size());
  }

  void Begin(const Client& client, const KeyValue& pair, bool restored, bool as_json) {
    const std::string name = NameOf(pair);
    const absl::StatusOr<config::Stage> stage = config::ParseStage(pair.value);
    if (!stage.ok()) return Log(as_json, name, Tool::TextOf(stage.status()));
    if (stage->stopped == config::kStoppedByRestore) return;
    const std::int64_t version = stage->version.number;
    if (restored) {
      MarkStopped(client, name, version, config::kStoppedByRestore);
      return Log(as_json, name, config::kStoppedByRestore);
    }
    const std::pair rollout(name, pair.create_revision);
    {
      const std::lock_guard lock(running_->mutex);
      if (!running_->rollouts.insert(rollout).second) return;
    }
    Log(as_json, name, "conducting");
    const auto waiting = [as_json, name](const std::string& reason) {
      Log(as_json, name, reason.empty() ? "continuing" : "waiting: " + reason);
    };
    const ConfigStore store(client);
    store.RunRollout(name, {.version = version, .wait = std::nullopt, .waiting = waiting})
        .Then([running = running_, rollout, as_json](const absl::StatusOr<std::string>& outcome) {
          Log(as_json, rollout.first,
              !outcome.ok()      ? Tool::TextOf(outcome.status())
              : outcome->empty() ? "all instances take it now"
                                 : "given up: " + *outcome);
          if (outcome.status().message() == config::kStoppedByRestore) return;  // never repeated
          const std::lock_guard lock(running->mutex);
          running->rollouts.erase(rollout);
        });
  }

  const std::shared_ptr<Running> running_ = std::make_shared<Running>();
};

}  // namespace

CLI::Option* RolloutFlags::Add(Flags& flags) {
  flags.Switch("--force", force_, "advance even if no instance has tried the version");
  wait_flag_ = flags.Duration("--wait", wait_, "stop if a stage lacks evidence for this long");
  return wait_flag_;
}

ConfigRolloutOptions RolloutFlags::Options() const {
  if (wait_.count() <= 0) throw Failure(kBadArguments, "--wait takes a duration above 0");
  if (force_ && wait_flag_->count() > 0) {
    throw Failure(kBadArguments, "--wait has no effect with --force, which waits for no evidence");
  }
  return {.force = force_, .wait = std::chrono::ceil<std::chrono::milliseconds>(wait_)};
}

std::string RolloutAdvice(const std::string& name) {
  return fmt::format(
      "`config resume {0}` continues the rollout, `config resume {0} --force` does so without "
      "evidence, and `config rollback {0}` abandons it.",
      name);
}

bool HandOverToCluster(Tool& tool, const std::string& name, const ConfigRolloutOptions& options) {
  constexpr std::string_view kMethod = "/conclavepb.Rollouts/Resume";
  constexpr int kAttempts = 4;
  wire::ConfigurationResumeRequest request;
  request.set_name(name);
  request.set_version(options.version);
  request.set_force(options.force);
  if (options.wait.has_value()) request.set_wait_ms(options.wait->count());
  request.set_key_prefix(NamespaceOf(tool.client()).prefix());
  absl::StatusOr<wire::ConfigurationResumeResponse> response;
  for (int attempt = 1;; ++attempt) {
    response = Tool::Parse<wire::ConfigurationResumeResponse>(
        kMethod, tool.client().Call(kMethod, request.SerializeAsString()).Wait());
    if (attempt == kAttempts || !core::IsTemporary(response.status())) break;
    std::this_thread::sleep_for(attempt * core::PauseAfter(response.status()));
  }
  if (response.ok() && response->running()) return true;
  // Another controller has already ended the rollout.
  if (absl::IsFailedPrecondition(response.status())) return false;
  std::string cause = "its leader has not taken it over, and may run an earlier release";
  if (absl::IsUnimplemented(response.status())) {
    cause = "the server is etcd or an earlier release";
  } else if (!response.ok()) {
    cause = Tool::TextOf(response.status());
  }
  Warn(
      fmt::format("the cluster does not advance this rollout: {}. It advances only while this "
                  "command or `config conduct` runs",
                  cause));
  return false;
}

int FollowRollout(Tool& tool, const std::string& name, ConfigRolloutOptions options, bool joins,
                  nlohmann::json* results) {
  const bool wants_json = WantsJson(tool);
  const std::int64_t version = options.version;
  const Signals signals;
  const bool is_running = joins && !options.force &&
                          tool.client()
                              .Get(config::ClusterControllerKey(name))
                              .Wait()
                              .value_or(std::nullopt)
                              .has_value();
  const bool handed_over = is_running || HandOverToCluster(tool, name, options);
  if (handed_over && !wants_json) {
    Print(fmt::format("{}: the cluster advances version {}, also if this command exits\n",
                      Visible(name), version));
  }
  ShowRolloutProgress(wants_json, options);
  core::FollowCheckedMembers(tool.client());
  std::optional<int> signal;
  const absl::StatusOr<std::string> outcome = WaitOrSignal(
      ConfigStore(tool.client()).RunRollout(name, std::move(options)), signals, signal);
  const bool interrupted = signal.has_value() && !outcome.ok();
  const bool stopped = interrupted || absl::IsFailedPrecondition(outcome.status());
  const bool continues = interrupted && handed_over;
  if (!outcome.ok() && !stopped) FailConfig(outcome.status());
  const std::string reason = interrupted ? "interrupted"
                             : stopped   ? std::string(outcome.status().message())
                                         : *outcome;
  if (stopped && !interrupted) MarkStopped(tool.client(), name, version, reason);
  if (wants_json) {
    nlohmann::json result{{"name", name}, {"version", version}, {"changed", reason.empty()}};
    result["rollout"] = stopped ? "stopped" : reason.empty() ? "completed" : "abandoned";
    if (continues) result["rollout"] = "running";
    if (!reason.empty()) result["reason"] = reason;
    if (results != nullptr) {
      results->push_back(result);
    } else {
      PrintJson(nlohmann::json::array({result}));
    }
  }
  if (continues) {
    throw Failure(
        kInterrupted, "interrupted, but the cluster continues the rollout",
        fmt::format("`config status {0}` shows it, and `config rollback {0}` abandons it.",
                    Visible(name)));
  }
  if (stopped) {
    throw Failure(interrupted ? kInterrupted : kError, Visible(reason),
                  RolloutAdvice(Visible(name)));
  }
  if (!reason.empty()) throw Failure(kError, "the rollout was abandoned: " + Visible(reason));
  if (!wants_json) Print(fmt::format("{}: all instances take it now\n", Visible(name)));
  return kDone;
}

std::unique_ptr<Command> MakeConfigResume() { return std::make_unique<Resume>(); }
std::unique_ptr<Command> MakeConfigConduct() { return std::make_unique<ConductAll>(); }

}  // namespace conclave::ctl
