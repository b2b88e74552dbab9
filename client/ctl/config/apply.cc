// `config apply`: brings the changes of a folder into the store, and leaves the changes that people
// have made there. It shows the differences and publishes them in one transaction, which fails if
// one of these configurations has changed in between. With --stages, rollouts follow.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <CLI/CLI.hpp>
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/folder_decision.h"
#include "client/ctl/config/folder_plan.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

// How often the command starts over because another job or a rollout has changed the store.
constexpr int kApplyAttemptsMax = 5;

std::string DiffOfResult(const ConfigResult& result, const config::Reading& stored,
                         const ConfigUpdate& update) {
  ConfigTexts before = result.before;
  ConfigTexts after = result.after;
  if (result.schema_changed) {
    const std::string label = "schema of " + result.name;
    if (stored.schema.has_value()) before[label] = stored.schema->value;
    if (const auto& schema = update.schemas.at(result.name)) after[label] = *schema;
  }
  return DiffTexts(before, "in the store", after, "in the folder");
}

// An unchanged configuration must neither conflict nor lose its rollout to --emergency.
void KeepOnlyChanges(const std::vector<ConfigResult>& changes, ConfigUpdate& update) {
  std::set<std::string> names;
  for (const ConfigResult& result : changes) {
    names.insert(result.name);
    if (!result.schema_changed) update.schemas.erase(result.name);
  }
  const auto unchanged = [&](const auto& each) {
    return !names.contains(config::SplitLayer(each.first).name);
  };
  std::erase_if(update.texts, unchanged);
  std::erase_if(update.formats, unchanged);
  std::erase_if(update.schemas, unchanged);
}

// Prints what the store keeps, and fails if a file and the store have both changed.
void ReportMerges(const FolderDecision& decision) {
  std::string errors;
  for (const auto& [name, merged] : decision.merged()) {
    for (const std::string& notice : merged.notices) Warn(notice);
    for (const std::string& conflict : merged.conflicts) errors += conflict + "\n";
  }
  if (errors.empty()) return;
  throw Failure(
      kError,
      VisibleLines(errors) +
          "Nothing is published. To keep the store's change, make it in the file too "
          "(`conclavectl config get NAME` prints the text). To let one file win, run "
          "`conclavectl config publish NAME=FILE`. To let all files win, add --overwrite.",
      "`conclavectl config history NAME` shows the reasons.");
}

// A fix keeps the rest of the commit whose rollout has failed, and new stages try that again. But
// they would not notice what has made a person abandon it.
bool MayRetryInPart(const Regression& regression, const ConfigResult& change,
                    const StagePlan& staged) {
  const std::string& reason = regression.version.abandoned;
  const auto rollout = std::ranges::find(staged.rollouts, change.name, &FolderRollout::name);
  return !reason.starts_with("rolled back") && !reason.starts_with("emergency change") &&
         rollout != staged.rollouts.end() && TriesRegression(*rollout, change, regression);
}

// Returns the running rollouts that a repeated job follows.
std::vector<FolderRollout> RolloutsToFollow(const Tool& tool, const FolderDecision& decision,
                                            const FolderPlan& plan) {
  for (const FolderRollout& each : decision.running()) {
    const std::string rollout =
        fmt::format("{}: the rollout of version {}", each.name, each.version);
    const std::string stopped = StageUnderWay(plan.stored().at(each.name))->stopped;
    // Following would resume it, which a job that merely runs again must not decide.
    if (!stopped.empty()) {
      throw Failure(kError, Visible(rollout + " has stopped: " + stopped),
                    RolloutAdvice(Visible(each.name)));
    }
    if (!WantsJson(tool)) {
      Print(Visible(rollout) + " already has these texts, and keeps its stages\n");
    }
  }
  return decision.running();
}

// Names the running rollouts that this command neither follows nor abandons.
void WarnOfOtherRollouts(const FolderPlan& plan, const FolderDecision& decision,
                         const StagePlan& staged) {
  // These fail the command at its end, which its own rollouts may delay for hours.
  for (const auto& [name, message] : decision.blocked()) {
    if (!staged.rollouts.empty()) Warn(message);
  }
  for (const auto& [name, stored] : plan.stored()) {
    const std::optional<config::Stage> stage = StageUnderWay(stored);
    if (!stage || decision.blocked().contains(name) || decision.abandoning().contains(name) ||
        std::ranges::count(staged.rollouts, name, &FolderRollout::name) != 0) {
      continue;
    }
    Warn(fmt::format("{}: the rollout of version {} {}", name, stage->version.number,
                     stage->stopped.empty() ? "continues" : "has stopped: " + stage->stopped));
  }
}

// Adds the configurations that keep texts of the store, or wait for their rollout.
void AddUntouched(const FolderDecision& decision, const FolderPlan& plan, nlohmann::json& results) {
  for (const auto& [name, merged] : decision.merged()) {
    const bool blocked = decision.blocked().contains(name);
    if (merged.kept.empty() && !blocked) continue;
    auto entry = std::ranges::find(
        results, name, [](const nlohmann::json& result) { return result.value("name", ""); });
    if (entry == results.end()) {
      entry =
          results.insert(entry, nlohmann::json{{"name", name},
                                               {"version", VersionInForce(plan.stored().at(name))},
                                               {"changed", false}});
    }
    if (!merged.kept.empty()) (*entry)["kept"] = merged.kept;
    if (blocked) (*entry)["blocked"] = true;
  }
}

std::string ApplySummary(const FolderDecision& decision, std::size_t changes) {
  std::size_t kept = 0;
  for (const auto& [name, merged] : decision.merged()) {
    if (!merged.kept.empty() && !decision.blocked().contains(name)) ++kept;
  }
  const std::size_t differing =
      changes + kept + decision.blocked().size() + decision.running().size();
  const std::size_t all = decision.merged().size();
  std::string text =
      changes == 0 ? "Nothing to change: " : fmt::format("Dry run: {} to change, ", changes);
  text += fmt::format("{} up to date", all - std::min(all, differing));
  if (kept != 0) text += fmt::format(", {} kept as in the store", kept);
  if (const std::size_t rollouts = decision.blocked().size() + decision.running().size()) {
    text += fmt::format(", {} with a running rollout", rollouts);
  }
  return text + ".\n";
}

class ConfigApply : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Switch("--dry-run", dry_run_, "validate and show the differences, but publish nothing");
    flags.Switch("--prune", prune_, "delete the documents, layers and schemas that have no file");
    flags.Texts("--ref", refs_, kRefHelp);
    prefix_flag_ = flags.Text("--prefix", prefix_, "publish as PREFIX/NAME, and prune only there");
    flags.Texts("--format", formats_, "FILE=FORMAT: the format of a file within the folder");
    flags.Switch("--split", split_, "use several transactions if the change is too large for one");
    flags.Switch("--overwrite", merge_.overwrite,
                 "let the files win over every change in the store, and over a newer commit");
    flags.Switch("--allow-abandoned", merge_.allow_abandoned,
                 "publish a text although its rollout was abandoned");
    flags.Switch("--allow-undo-emergency", merge_.allow_undo_emergency,
                 "change values that an emergency change has set");
    flags.Number("--commit-time", commit_time_,
                 "the commit's time in Unix seconds, if git does not know it");
    stages_.Add(flags);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config apply takes a folder");
    // An unset shell variable must not widen --prune to the whole store.
    if (prefix_flag_->count() > 0 && !config::CheckName(prefix_).ok()) {
      throw Failure(kBadArguments, "--prefix takes the start of a name, such as team/");
    }
    if (!prefix_.empty() && !prefix_.ends_with('/')) prefix_ += '/';
    if (commit_time_ < 0 || commit_time_ > kCommitTimeMax) {
      throw Failure(kBadArguments, "--commit-time takes seconds, as `git log --format=%ct` prints");
    }
    WantsJson(tool);
    stages_.Check();
    merge_.emergency = Update().emergency;
    if (stages_.staged() && merge_.emergency) {
      throw Failure(kBadArguments, "--emergency cannot be used with --stages");
    }
    for (int attempt = 0; attempt < kApplyAttemptsMax; ++attempt) {
      if (TryFolder(tool, words[0])) return kDone;
      PrintNotice("The store has changed in the meantime, so the comparison starts again.");
    }
    throw Failure(kError, "these configurations keep changing; nothing is published");
  }

 private:
  // Returns false, without publishing, if the store or a record has changed in the meantime.
  bool TryFolder(Tool& tool, const std::string& folder) {
    ConfigUpdate files = Update();
    FolderFiles listed = ListFolder(folder);
    FolderPlan plan(tool.client(), prefix_, formats_, files);
    plan.AddFolder(listed, refs_);
    if (!refs_.empty() && files.schemas.empty()) Warn(folder + " has no schema that needs --ref");
    for (const auto& [file, reason] : listed.skipped) {
      PrintNotice(fmt::format("Skipped {}: {}", file, reason));
    }
    if (files.texts.empty()) {
      throw Failure(kInvalidInput, folder + " has no configuration files: nothing was changed");
    }
    if (prune_) plan.Prune();
    FolderSource source = SourceOfFolder(folder, /*warn=*/commit_time_ == 0);
    if (commit_time_ != 0) source.commit = {.time = commit_time_};
    FolderDecision decision(tool.client(), plan, files, source, merge_);
    if (decision.is_torn()) return false;
    const bool outdated = CheckCommit(folder, source, decision);
    ReportMerges(decision);
    Validate(tool, decision.deferred(), plan);
    ConfigUpdate update = decision.update();
    std::optional<std::vector<ConfigResult>> validated = Validate(tool, update, plan);
    if (!validated.has_value()) return false;
    const std::vector<ConfigResult> changes = FindChanges(*std::move(validated), decision);
    if (!WantsJson(tool)) ShowDiffs(tool, changes, update, plan);
    KeepOnlyChanges(changes, update);
    WarnOfFormatChanges(tool, update);
    StagePlan staged;
    if (stages_.staged()) staged = PlanStages(tool, stages_, changes, plan.stored(), update);
    CheckRegressions(tool, changes, decision, staged);
    const bool repeated = stages_.staged() && changes.empty() && decision.blocked().empty();
    if (repeated) staged.rollouts = RolloutsToFollow(tool, decision, plan);
    if (repeated && staged.rollouts.empty()) {
      Warn("no rollout is started, because no text has changed");
    }
    WarnOfOtherRollouts(plan, decision, staged);
    std::set<std::string> changing;
    for (const ConfigResult& change : changes) changing.insert(change.name);
    if (!dry_run_ && !outdated && !decision.RecordUnchangedOnes(changing)) return false;
    PrintWarnings(
        tool, {.schemas = update.schemas, .based_on = update.based_on, .force = stages_.force()},
        changes);
    if (!WantsJson(tool) && !changes.empty()) ShowStagePlan(staged);
    nlohmann::json results = nlohmann::json::array();
    std::vector<Failure> failures;
    if (dry_run_) {
      for (const ConfigResult& change : changes) results.push_back(JsonOfResult(change));
      for (const FolderRollout& each : repeated ? staged.rollouts : std::vector<FolderRollout>()) {
        results.push_back(
            JsonOfResult({.name = each.name, .version = each.version, .changed = true}));
      }
    } else {
      failures = PublishAll(tool, update, plan, decision, staged, results);
      if (results.empty() && staged.rollouts.empty() && !failures.empty() &&
          decision.OtherJobHasWritten())
        return false;
      std::ranges::move(FollowRollouts(tool, stages_, staged.rollouts, results),
                        std::back_inserter(failures));
    }
    AddUntouched(decision, plan, results);
    if (WantsJson(tool)) {
      PrintJson(results);
    } else if (dry_run_ || (changes.empty() && staged.rollouts.empty())) {
      Print(ApplySummary(decision, changes.size()));
    }
    FailIfIncomplete(decision, failures);
    return true;
  }

  // Returns true if a newer commit has been applied. Fails if this one would change the store.
  bool CheckCommit(const std::string& folder, const FolderSource& own,
                   const FolderDecision& decision) const {
    if (merge_.overwrite) return false;
    for (const FolderSource& other : decision.earlier_sources()) {
      const CommitOrder order = OrderOfCommit(folder, own.commit, other.commit);
      // The times of an unrelated repository say nothing.
      const bool related = order == CommitOrder::kAncestor || own.folder == other.folder ||
                           own.repository == other.repository;
      if (order == CommitOrder::kNotOlder || !related) continue;
      if (order == CommitOrder::kSameTime) {
        if (!decision.wants_changes()) continue;
        Warn(fmt::format("cannot tell whether the applied {} is newer; fetch more history",
                         TextOf(other.commit)));
        continue;
      }
      const std::string text = fmt::format("{} is at the {}, but the newer {} has been applied",
                                           folder, TextOf(own.commit), TextOf(other.commit));
      if (dry_run_ || !decision.wants_changes()) {
        Warn(text);
        return true;
      }
      throw Failure(kError,
                    Visible(text) +
                        "; nothing is published. To go back, commit a revert, or add --overwrite" +
                        (order == CommitOrder::kAncestor
                             ? ""
                             : ". If a commit has a wrong time, fetch the history between them"));
    }
    return false;
  }

  // Returns the results of the configurations that change, and takes note of all versions.
  static std::vector<ConfigResult> FindChanges(std::vector<ConfigResult> results,
                                               FolderDecision& decision) {
    std::vector<ConfigResult> changes;
    for (ConfigResult& result : results) {
      decision.SetVersion(result.name, result.version);
      if (result.changed || result.schema_changed || decision.abandoning().contains(result.name)) {
        changes.push_back(std::move(result));
      }
    }
    return changes;
  }

  void ShowDiffs(Tool& tool, const std::vector<ConfigResult>& changes, const ConfigUpdate& update,
                 FolderPlan& plan) const {
    std::optional<config::Secrets> left_behind;
    for (const ConfigResult& result : changes) {
      const config::Reading& stored = plan.Stored(result.name);
      ConfigResult masked = MaskedResult(tool.client(), update, result);
      if (result.before.empty() && !stored.schema && !result.schema_changed &&
          !update.show_secrets) {
        if (!left_behind) left_behind = plan.SecretsLeftBehind(refs_);
        left_behind->MaskChange(masked.before, result.format, masked.after, result.format);
        if (std::ranges::any_of(masked.after, [](const auto& each) {
              return each.second.find(config::kSecretMaskStart) != std::string::npos;
            })) {
          Warn(result.name +
               " may hold secrets, but has no schema to mask them from now on; if you renamed its "
               "file, rename the schema too");
        }
      }
      PrintText(DiffOfResult(masked, stored, update));
    }
  }

  // Returns the results of a dry run, or nullopt if the store has changed since it was read. Fails
  // with the validation errors of all files.
  std::optional<std::vector<ConfigResult>> Validate(Tool& tool, ConfigUpdate update,
                                                    const FolderPlan& plan) const {
    std::vector<ConfigResult> all;
    if (update.texts.empty() && update.schemas.empty()) return all;
    update.dry_run = true;
    std::string errors;
    for (ConfigUpdate& batch : split_ ? SplitUpdate(update, plan.stored()) : std::vector{update}) {
      auto results = ConfigStore(tool.client()).Apply(std::move(batch)).Wait();
      if (results.ok()) {
        std::ranges::move(*results, std::back_inserter(all));
        continue;
      }
      if (absl::IsAborted(results.status())) return std::nullopt;
      if (!absl::IsInvalidArgument(results.status())) FailConfig(results.status());
      errors +=
          (errors.empty() ? "" : "\n") + std::string(plan.Explained(results.status()).message());
    }
    if (!errors.empty()) throw Failure(kInvalidInput, errors);
    return all;
  }

  // A changed file may still have a value that the store has dropped on purpose.
  void CheckRegressions(Tool& tool, const std::vector<ConfigResult>& changes,
                        const FolderDecision& decision, const StagePlan& staged) const {
    using enum Regression::Kind;
    std::string errors;
    for (const ConfigResult& result : changes) {
      const auto regressions = FindRegressions(tool.client(), result, merge_.emergency);
      if (!regressions.ok()) FailConfig(regressions.status());
      // Once the files have followed a rollback or an emergency change, a commit may undo it.
      const std::int64_t agreed = decision.AgreedVersion(result.name);
      const std::set<std::int64_t>& amended = decision.merged().at(result.name).amended;
      for (const Regression& regression : *regressions) {
        const auto& [kind, version, message, document, places] = regression;
        const bool keeps_part = kind == kPartlyAbandoned && amended.contains(version.number) &&
                                !merge_.emergency && !MayRetryInPart(regression, result, staged);
        const bool withdrawn =
            kind == kAbandoned || keeps_part || (kind == kRolledBack && version.number >= agreed);
        if (merge_.overwrite) {
          Warn(message);
        } else if (withdrawn && !merge_.allow_abandoned) {
          errors += message + "; correct the folder, or add --allow-abandoned\n";
        } else if (kind == kEmergency && version.number > agreed && !merge_.allow_undo_emergency) {
          errors +=
              message + "; make that change in the folder too, or add --allow-undo-emergency\n";
        } else {
          Warn(message);
        }
      }
    }
    if (errors.empty()) return;
    throw Failure(kError, VisibleLines(errors) + "Nothing is published.",
                  "`conclavectl config history NAME` shows the reasons.");
  }

  static void ShowStagePlan(const StagePlan& staged) {
    for (const auto& [document, reason] : staged.at_once) {
      Print(fmt::format("{}: published at once, because {}\n", Visible(document), reason));
    }
    for (const FolderRollout& rollout : staged.rollouts) {
      Print(fmt::format("{}: rolled out in stages{}\n", Visible(rollout.name),
                        rollout.final_schema ? ", with an interim schema until the end" : ""));
      for (const std::string& layer : rollout.unread_layers) {
        Print(
            fmt::format("{}: published untried at the end of that rollout, because no running "
                        "instance uses it\n",
                        Visible(rollout.name + "@" + layer)));
      }
    }
  }

  // Publishes the update, and then starts the rollouts. Returns the failures, and removes the
  // rollouts that have not started.
  std::vector<Failure> PublishAll(Tool& tool, const ConfigUpdate& update, const FolderPlan& plan,
                                  FolderDecision& decision, StagePlan& staged,
                                  nlohmann::json& results) const {
    std::set<std::string> unfinished;
    for (const FolderRollout& rollout : staged.rollouts) unfinished.insert(rollout.name);
    std::vector<Failure> failures;
    for (const ConfigUpdate& batch :
         split_ ? SplitUpdate(update, plan.stored()) : std::vector{update}) {
      if (batch.texts.empty() && batch.schemas.empty()) continue;
      try {
        for (const ConfigResult& result : decision.Publish(batch, unfinished)) {
          results.push_back(JsonOfResult(result));
          if (staged.at_once.contains(result.name)) {
            results.back()["at_once"] = staged.at_once.at(result.name);
          }
          if (!WantsJson(tool) && !unfinished.contains(result.name)) Report(tool, result);
        }
      } catch (const Failure& failure) {
        if (!results.empty()) {
          Warn(fmt::format(
              "only {} configurations are published; run the command again for the rest",
              results.size()));
        }
        staged.rollouts.clear();
        return {failure};
      }
    }
    for (FolderRollout& rollout : staged.rollouts) {
      if (rollout.version != 0) continue;
      try {
        rollout.version =
            decision.Publish(rollout.update, {}, rollout.unread_layers).front().version;
      } catch (const Failure& failure) {
        failures.push_back(failure);
      }
    }
    std::erase_if(staged.rollouts, [](const FolderRollout& each) { return each.version == 0; });
    return failures;
  }

  static void FailIfIncomplete(const FolderDecision& decision, std::vector<Failure> failures) {
    for (const auto& [name, message] : decision.blocked()) {
      failures.emplace_back(kError, Visible(message));
    }
    if (failures.empty()) return;
    std::string text;
    for (const Failure& failure : failures)
      text += (text.empty() ? "" : "\n") + std::string(failure.what());
    throw Failure(failures.front().status(), text, failures.front().advice());
  }

  bool dry_run_ = false;
  bool prune_ = false;
  bool split_ = false;
  MergeFlags merge_;
  std::int64_t commit_time_ = 0;
  StageFlags stages_;
  std::vector<std::string> formats_;
  std::string prefix_;
  std::vector<std::string> refs_;
  CLI::Option* prefix_flag_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> MakeConfigApply() { return std::make_unique<ConfigApply>(); }

}  // namespace conclave::ctl
