// `config publish` and `config conduct`: new versions, at once or step by step, and the table that
// shows how far a roll-out is.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "absl/strings/str_split.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/go_text.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/wait.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kStandsStill =
    "The roll-out stands still. `config conduct` goes on with it, `config rollback` gives it up.";

// How far a roll-out is, drawn anew with each change.
class RollOutTable {
 public:
  void Show(const ConfigStage& stage, const std::vector<ConfigInstance>& instances) {
    std::map<std::string, std::size_t> states;
    std::vector<std::string> troubles;
    for (const ConfigInstance& instance : instances) {
      if (instance.version != stage.version.number) continue;
      ++states[instance.state];
      if (instance.reason.empty() || troubles.size() == kTroublesMax) continue;
      troubles.push_back(Coloured(STDOUT_FILENO, Colour::kRed,
                                  fmt::format("  {} {}: {}", Visible(instance.name),
                                              Visible(instance.state), Visible(instance.reason))));
    }
    std::vector<std::string> lines{fmt::format(
        "{} of version {}: {} of {} instances run it", fmt::format("{} %", stage.percent),
        stage.version.number, states["applied"], instances.size())};
    for (const auto& [state, count] : states) {
      if (state != "applied" && count > 0)
        lines[0] += fmt::format(", {} {}", count, Visible(state));
    }
    lines.insert(lines.end(), troubles.begin(), troubles.end());
    const std::lock_guard lock(mutex_);
    if (lines == shown_) return;
    shown_ = lines;
    text_.Show(lines);
  }

 private:
  static constexpr std::size_t kTroublesMax = 5;

  std::mutex mutex_;
  std::vector<std::string> shown_;
  LiveText text_{LiveText::Place::kInline};
};

// A percentage such as 5 or 5%.
int PercentOf(std::string_view word) {
  std::string_view digits = word;
  if (digits.ends_with('%')) digits.remove_suffix(1);
  int percent = -1;
  const auto [last, error] = std::from_chars(digits.data(), digits.data() + digits.size(), percent);
  if (error != std::errc() || last != digits.data() + digits.size() || percent < 0 ||
      percent > 100) {
    throw Failure(kBadArguments, fmt::format("{} is no percentage", word));
  }
  return percent;
}

class Publish : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Text("--stages", stages_, "first to so many percent of all instances, such as 10,50");
    flags.Duration("--bake", bake_, "how long each step lasts");
    flags.Text("--fail", fail_, "give it up if more of those who have it are in trouble");
    flags.Text("--only", only_, "steps are for instances with these labels: region=eu");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) throw Failure(kBadArguments, "config publish takes files");
    ConfigUpdate update = Update();
    for (const std::string& word : words) {
      const auto [name, file] = NameAndFile(word);
      if (!update.texts.emplace(name, ReadTextFile(file)).second) {
        throw Failure(kBadArguments, fmt::format("two files are for {}", name));
      }
    }
    if (!stages_.empty()) update.change.steps = Steps();
    const std::vector<ConfigResult> results = Apply(tool, std::move(update));
    if (stages_.empty() || !results.front().changed) return Report(tool, results);
    return Conduct(ConfigStore(tool.client()), results.front().name);
  }

 private:
  ConfigSteps Steps() const {
    ConfigSteps steps{.percent = {},
                      .bake = std::chrono::duration_cast<std::chrono::seconds>(bake_),
                      .fail_percent = PercentOf(fail_)};
    for (const std::string& word : std::vector<std::string>(absl::StrSplit(stages_, ','))) {
      steps.percent.push_back(PercentOf(word));
    }
    for (const std::string& word :
         std::vector<std::string>(absl::StrSplit(only_, ',', absl::SkipEmpty()))) {
      const std::size_t equals = word.find('=');
      if (equals == std::string::npos) {
        throw Failure(kBadArguments,
                      fmt::format("--only takes labels such as region=eu, not {}", word));
      }
      steps.only.emplace(word.substr(0, equals), word.substr(equals + 1));
    }
    return steps;
  }

  static int Conduct(const ConfigStore& store, const std::string& name) {
    const Signals signals;
    std::optional<int> signal;
    const auto table = std::make_shared<RollOutTable>();
    const auto outcome = WaitOrSignal(
        store.Conduct(
            name,
            [table](const ConfigStage& stage, const std::vector<ConfigInstance>& instances) {
              table->Show(stage, instances);
            }),
        signals, signal);
    if (signal) throw Failure(kInterrupted, "interrupted", std::string(kStandsStill));
    if (!outcome.ok()) FailConfig(outcome.status());
    if (!outcome->empty()) throw Failure(kError, "given up: " + Visible(*outcome));
    Print(fmt::format("{}: all instances take it now\n", Visible(name)));
    return kDone;
  }

  std::string stages_;
  std::chrono::nanoseconds bake_ = std::chrono::minutes(5);
  std::string fail_ = "5%";
  std::string only_;
};

// Conducts every roll-out whose name begins with the prefix, until a signal comes.
class ConductAll : public Command {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() > 1) throw Failure(kBadArguments, "config conduct takes a prefix at most");
    const std::string prefix = "config.stage/" + (words.empty() ? "" : words[0]);
    const Signals signals;
    const ConfigStore store(tool.client());
    Watcher watcher = tool.client().Watch(Keys::Prefix(prefix));
    while (true) {
      std::optional<int> signal;
      const auto changes = WaitOrSignal(watcher.Next(), signals, signal);
      if (signal) return kDone;
      if (!changes.ok()) FailConfig(changes.status());
      for (const Event& event : changes->events) {
        if (!event.deleted)
          Begin(store, event.pair.key.substr(std::string("config.stage/").size()));
      }
    }
  }

 private:
  struct Names {
    std::mutex mutex;
    std::map<std::string, bool> conducted;  // true while it is
  };

  void Begin(const ConfigStore& store, const std::string& name) {
    {
      const std::lock_guard lock(names_->mutex);
      if (std::exchange(names_->conducted[name], true)) return;
    }
    Print(fmt::format("{}: conducting\n", Visible(name)));
    store.Conduct(name).Then([names = names_, name](const absl::StatusOr<std::string>& outcome) {
      const std::string text = !outcome.ok()      ? std::string(outcome.status().message())
                               : outcome->empty() ? "all instances take it now"
                                                  : "given up: " + *outcome;
      Print(fmt::format("{}: {}\n", Visible(name), Visible(text)));
      const std::lock_guard lock(names->mutex);
      names->conducted[name] = false;
    });
  }

  const std::shared_ptr<Names> names_ = std::make_shared<Names>();
};

}  // namespace

std::unique_ptr<Command> MakeConfigPublish() { return std::make_unique<Publish>(); }
std::unique_ptr<Command> MakeConfigConduct() { return std::make_unique<ConductAll>(); }

}  // namespace conclave::ctl
