// `config apply`: makes the store match a folder. It shows the differences and publishes them in
// one transaction, which fails if one of these configurations has changed in between.
// It rejects texts that would undo an emergency change or repeat an abandoned rollout, and a folder
// that reverts its own rollout in progress.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <CLI/CLI.hpp>
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/ctl/config/batches.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/folder.h"
#include "client/ctl/config/folder_rollouts.h"
#include "client/ctl/config/regressions.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stage_flags.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/store/draft.h"
#include "client/documents/store/tally.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

// Returns "app" for "app.schema.json", and an empty string for a file that is no schema.
std::string SchemaStem(const std::string& file) {
  const std::string lower = absl::AsciiStrToLower(file);
  for (const std::string_view end :
       {".schema.json", ".schema.jsonc", ".schema.yaml", ".schema.yml"}) {
    if (lower.ends_with(end)) return file.substr(0, file.size() - end.size());
  }
  return "";
}

// Turns the files of a folder into an update.
class FolderPlan {
 public:
  // `formats` has the formats of --format, by the path within the folder.
  FolderPlan(const Client& client, std::string prefix, std::map<std::string, std::string> formats,
             ConfigUpdate& update)
      : client_(client),
        prefix_(std::move(prefix)),
        formats_(std::move(formats)),
        update_(update) {}

  // Adds the documents, layers and schemas. Moves the files that it cannot use to `skipped`.
  void AddFolder(FolderFiles& files, const std::vector<std::string>& refs) {
    for (const auto& [file, format] : formats_) {
      if (files.paths.contains(file) && SchemaStem(file).empty()) continue;
      throw Failure(kBadArguments, fmt::format("--format names {}, which is not the path of a "
                                               "document within the folder",
                                               file));
    }
    // A document comes before its layers, so that they find its name.
    for (const bool layers : {false, true}) {
      for (const auto& [file, path] : files.paths) {
        if (!SchemaStem(file).empty() || (file.find('@') != std::string::npos) != layers) continue;
        if (!AddText(file, path)) files.skipped[file] = "unknown extension";
      }
    }
    for (const auto& [file, path] : files.paths) {
      const std::string stem = SchemaStem(file);
      if (stem.empty() || AddSchema(prefix_ + stem, path, refs)) continue;
      files.skipped[file] = "a schema without a document of the same name";
      unused_schemas_.push_back(path);
    }
  }

  // Deletes what the store has under the prefix and the folder does not.
  void Prune() {
    for (const auto& [name, listed] : ListConfigurations(client_, prefix_)) {
      if (!listed.document.has_value() || !CanHaveFile(name)) continue;
      for (const auto& [document, text] : config::TextsOf(Stored(name))) {
        if (!files_.contains(name) || CanHaveFile(document))
          update_.texts.emplace(document, std::nullopt);
      }
      if (files_.contains(name)) update_.schemas.emplace(name, std::nullopt);
    }
    for (const auto& [document, path] : files_) {
      const std::string name = config::SplitLayer(document).name;
      if (files_.contains(name)) continue;
      throw Failure(kInvalidInput,
                    fmt::format("{} is a layer of {}, which has no file: with --prune the folder "
                                "must hold the document too",
                                path, name));
    }
  }

  // Returns the state on which the update is based.
  const config::Reading& Stored(const std::string& name) {
    auto found = stored_.find(name);
    if (found == stored_.end()) found = stored_.emplace(name, ReadStored(client_, name)).first;
    return found->second;
  }

  const std::map<std::string, config::Reading>& stored() const { return stored_; }

  // Returns the schemas that a renamed document may have left behind: those of pruned documents,
  // and schema files without a document.
  config::Secrets SecretsLeftBehind(const std::vector<std::string>& refs) const {
    config::Secrets secrets;
    for (const auto& [name, reading] : stored_) {
      if (!files_.contains(name)) secrets.AddSchema(SchemaOf(reading));
    }
    for (const std::string& path : unused_schemas_) {
      try {
        secrets.AddSchema(ReadSchemaFile(path, refs));
      } catch (const Failure&) {
        continue;  // a skipped file need not be valid
      }
    }
    return secrets;
  }

  // Returns validation errors with the names of files, and with advice in the flags of `apply`.
  absl::Status Explained(const absl::Status& status) const {
    if (!absl::IsInvalidArgument(status)) return status;
    std::vector<std::string> lines = absl::StrSplit(status.message(), '\n');
    for (std::string& line : lines) {
      constexpr std::string_view kFlag = " with --format ";
      const std::size_t advice = line.rfind(kFlag);
      const auto file = relative_paths_.find(line.substr(0, line.find(':')));
      if (advice != std::string::npos && file != relative_paths_.end()) {
        line.insert(advice + kFlag.size(), file->second + "=");
      }
      if (line.starts_with("cannot publish atomically")) {
        line += ", or add --split to use several transactions";
      }
    }
    return WithFileNames(absl::InvalidArgumentError(fmt::format("{}", fmt::join(lines, "\n"))),
                         files_);
  }

 private:
  // Returns false if the file of this name would be skipped, so that its absence means nothing.
  bool CanHaveFile(const std::string& document) const {
    if (document.ends_with(".schema") || !SchemaStem(document).empty()) return false;
    const std::vector<std::string> parts = absl::StrSplit(document.substr(prefix_.size()), '/');
    return std::ranges::all_of(parts,
                               [](const std::string& part) { return ReasonToSkip(part).empty(); });
  }

  // Returns the format of a configuration whose name does not imply one, or nullopt if it exists
  // neither in the folder nor in the store.
  std::optional<std::string> KnownFormat(const std::string& name) const {
    const auto details = ConfigStore(client_).ReadDetails(name).Wait();
    if (details.ok()) return details->format;
    if (files_.contains(name)) return "";
    const absl::Status& status = details.status();
    if (absl::IsNotFound(status) || absl::IsPermissionDenied(status) ||
        absl::IsInvalidArgument(status)) {
      return std::nullopt;
    }
    FailConfig(status);
  }

  bool AddText(const std::string& file, const std::string& path) {
    const std::string folder = prefix_ + file.substr(0, file.rfind('/') + 1);
    const std::string last = file.substr(file.rfind('/') + 1);
    std::string document = folder + NameOfFile(last);
    std::optional<std::string> format(config::FormatOfExtension(document));
    const auto given = formats_.find(file);
    if (given != formats_.end()) {
      format = given->second;
    } else if (const auto set = update_.formats.find(config::SplitLayer(document).name);
               set != update_.formats.end()) {
      format = set->second;
    } else if (format->empty() && !last.ends_with(".json")) {
      format = KnownFormat(config::SplitLayer(document).name);
    }
    if (!format.has_value()) return false;
    if (folder.find('@') != std::string::npos) {
      throw Failure(kInvalidInput, path + ": the name of a folder cannot contain '@'");
    }
    std::string text = ReadTextFile(path, *format);
    document = folder + NameOfFile(last, text);
    if (const auto [other, added] = files_.emplace(document, path); !added) {
      throw Failure(kInvalidInput,
                    fmt::format("two files are for {}: {} and {}", document, other->second, path));
    }
    relative_paths_[document] = file;
    update_.texts[document] = std::move(text);
    if (given == formats_.end()) return true;
    const std::string name = config::SplitLayer(document).name;
    if (update_.formats.emplace(name, *format).first->second != *format) {
      throw Failure(kBadArguments,
                    fmt::format("--format gives {} and its layers different formats", name));
    }
    return true;
  }

  // values.schema.json is for the document `values`, or else for one such as values.yaml.
  bool AddSchema(const std::string& stem, const std::string& path,
                 const std::vector<std::string>& refs) {
    std::vector<std::string> names;
    if (files_.contains(stem)) {
      names.push_back(stem);
    } else {
      for (auto each = files_.lower_bound(stem + ".");
           each != files_.end() && each->first.starts_with(stem + "."); ++each) {
        if (each->first.find_first_of("./@", stem.size() + 1) != std::string::npos) continue;
        names.push_back(each->first);
      }
    }
    if (names.empty()) return false;
    if (names.size() > 1) {
      throw Failure(kInvalidInput, fmt::format("{} could be the schema of {}: put the document's "
                                               "whole name before .schema",
                                               path, fmt::join(names, " or ")));
    }
    if (!update_.schemas.emplace(names.front(), ReadSchemaFile(path, refs)).second) {
      throw Failure(kInvalidInput, fmt::format("{}: {} has two schemas", path, names.front()));
    }
    return true;
  }

  const Client& client_;
  const std::string prefix_;
  const std::map<std::string, std::string> formats_;
  ConfigUpdate& update_;
  std::map<std::string, std::string> relative_paths_;  // as files_, but within the folder
  std::map<std::string, std::string> files_;           // the path of each document and layer
  std::map<std::string, config::Reading> stored_;
  std::vector<std::string> unused_schemas_;  // paths
};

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

std::map<std::string, std::string> FormatsOfFiles(const std::vector<std::string>& words) {
  std::map<std::string, std::string> formats;
  for (const std::string& word : words) {
    const std::size_t equals = word.rfind('=');
    if (equals == std::string::npos) {
      throw Failure(kBadArguments, "--format takes FILE=FORMAT, such as tsconfig.json=jsonc");
    }
    const std::string file = word.substr(0, equals);
    const std::string format = word.substr(equals + 1);
    if (const absl::Status status = config::CheckFormat(format); !status.ok()) {
      throw Failure(kBadArguments, std::string(status.message()));
    }
    if (formats.emplace(file, format).first->second != format) {
      throw Failure(kBadArguments, fmt::format("--format gives {} two formats", file));
    }
  }
  return formats;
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

void CheckOneRollout(const std::vector<ConfigResult>& changes) {
  std::set<std::string> names;
  for (const ConfigResult& result : changes) names.insert(result.name);
  if (names.size() > 1) {
    throw Failure(
        kInvalidInput,
        fmt::format("--stages rolls out one configuration, but the folder changes {}: {}; "
                    "nothing is published",
                    names.size(), config::ShortList(names)),
        "Roll out each with `config publish --stages`, or apply one change at a time.");
  }
  if (changes.front().schema_changed) {
    throw Failure(kInvalidInput,
                  fmt::format("--stages cannot change the schema of {}; set it first with `config "
                              "schema`; nothing is published",
                              changes.front().name));
  }
}

// Returns the configurations whose rollouts the folder reverts. Fails if there is one, unless the
// update is an emergency change, which abandons them.
std::set<std::string> CheckReverts(const FolderPlan& plan, const ConfigUpdate& update) {
  std::set<std::string> names;
  std::string errors;
  for (const auto& [name, stored] : plan.stored()) {
    if (!RevertsFolderRollout(stored, update)) continue;
    names.insert(name);
    errors += fmt::format(
        "{0}: the folder reverts a change that an earlier apply is still rolling out; abandon it "
        "with `conclavectl config rollback {0}`, or wait if it comes from another folder\n",
        name);
  }
  if (names.empty() || update.emergency) return names;
  throw Failure(kError, VisibleLines(errors) + "Nothing is published.");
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
    flags.Switch("--allow-abandoned", allow_abandoned_,
                 "publish a text although its rollout was abandoned");
    flags.Switch("--allow-undo-emergency", allow_undo_emergency_,
                 "change values that an emergency change has set");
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
    WantsJson(tool);
    stages_.Check();
    ConfigUpdate update = Update();
    if (stages_.staged() && (update.emergency || split_)) {
      throw Failure(kBadArguments, fmt::format("{} cannot be used with --stages",
                                               split_ ? "--split" : "--emergency"));
    }
    FolderFiles files = ListFolder(words[0]);
    FolderPlan plan(tool.client(), prefix_, FormatsOfFiles(formats_), update);
    plan.AddFolder(files, refs_);
    if (!refs_.empty() && update.schemas.empty())
      Warn(words[0] + " has no schema that needs --ref");
    for (const auto& [file, reason] : files.skipped) {
      PrintNotice(fmt::format("Skipped {}: {}", file, reason));
    }
    if (update.texts.empty()) {
      throw Failure(kInvalidInput, words[0] + " has no configuration files: nothing was changed");
    }
    if (prune_) plan.Prune();
    for (const auto& [document, text] : update.texts) {
      const std::string name = config::SplitLayer(document).name;
      if (!update.based_on.contains(name)) update.based_on[name] = LastChange(plan.Stored(name));
    }
    for (const auto& [name, schema] : update.schemas) {
      update.based_on_schemas[name] = SchemaOf(plan.Stored(name));
    }
    const std::set<std::string> reverted = CheckReverts(plan, update);
    for (const auto& [name, stored] : plan.stored()) {
      const auto stage = stages_.staged() ? TakeRepeatedRollout(stored, update) : std::nullopt;
      if (!stage) continue;
      for (const ConfigResult& other : Validate(tool, update, plan)) {
        if (other.changed || other.schema_changed) FailConfig(config::Conflict(stored));
      }
      return FollowAgain(tool, name, *stage);
    }
    return ShowAndPublish(tool, std::move(update), plan, reverted);
  }

 private:
  int FollowAgain(Tool& tool, const std::string& name, const config::Stage& stage) const {
    const ConfigResult result{.name = name, .version = stage.version.number, .changed = true};
    const std::string rollout = fmt::format("{}: the rollout of version {}", name, result.version);
    // Following would resume it, which a job that merely runs again must not decide.
    if (!stage.stopped.empty()) {
      throw Failure(kError, Visible(rollout + " has stopped: " + stage.stopped),
                    RolloutAdvice(Visible(name)));
    }
    if (!WantsJson(tool)) {
      Print(Visible(rollout) + " already has these texts, and keeps its stages\n");
    }
    if (!dry_run_) return stages_.Follow(tool, result, /*joins=*/true);
    return WantsJson(tool) ? Report(tool, std::vector{result}) : kDone;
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

  int ShowAndPublish(Tool& tool, ConfigUpdate update, FolderPlan& plan,
                     const std::set<std::string>& reverted) const {
    std::vector<ConfigResult> changes;
    std::size_t unchanged = 0;
    for (ConfigResult& result : Validate(tool, update, plan)) {
      if (!result.changed && !result.schema_changed && !reverted.contains(result.name)) {
        for (const std::string& warning : result.warnings) Warn(warning);
        if (result.abandoned_version != 0) Warn(result.name + ": its rollout continues");
        ++unchanged;
        continue;
      }
      changes.push_back(std::move(result));
    }
    if (!WantsJson(tool)) ShowDiffs(tool, changes, update, plan);
    KeepOnlyChanges(changes, update);
    WarnOfFormatChanges(tool, update);
    CheckRegressions(tool, changes, update.emergency);
    if (stages_.staged() && changes.empty()) {
      Warn("no rollout is started, because no text has changed");
    } else if (stages_.staged()) {
      CheckOneRollout(changes);
      stages_.AddStages(tool, update);
      changes = Validate(tool, update, plan);
    }
    if (dry_run_ || changes.empty()) {
      PrintWarnings(tool, update, changes);
      if (WantsJson(tool)) return Report(tool, changes);
      Print(changes.empty() ? fmt::format("Nothing to change: {} up to date.\n", unchanged)
                            : fmt::format("Dry run: {} to change, {} up to date.\n", changes.size(),
                                          unchanged));
      return kDone;
    }
    if (split_) return PublishInBatches(tool, update, plan);
    if (!stages_.staged()) return Report(tool, Apply(tool, std::move(update)));
    const ConfigResult started = StartFolderRollout(tool.client(), update);
    PrintWarnings(tool, update, {started});
    return stages_.Follow(tool, started);
  }

  // Returns the results of a dry run. Fails with the validation errors of all files.
  std::vector<ConfigResult> Validate(Tool& tool, ConfigUpdate update,
                                     const FolderPlan& plan) const {
    update.dry_run = true;
    std::vector<ConfigResult> all;
    std::string errors;
    for (ConfigUpdate& batch : split_ ? SplitUpdate(update, plan.stored()) : std::vector{update}) {
      auto results = ConfigStore(tool.client()).Apply(std::move(batch)).Wait();
      if (results.ok()) {
        std::ranges::move(*results, std::back_inserter(all));
        continue;
      }
      if (!absl::IsInvalidArgument(results.status())) FailConfig(results.status());
      errors +=
          (errors.empty() ? "" : "\n") + std::string(plan.Explained(results.status()).message());
    }
    if (!errors.empty()) throw Failure(kInvalidInput, errors);
    return all;
  }

  // A folder keeps texts that the store has dropped on purpose, so they need a flag to return.
  void CheckRegressions(Tool& tool, const std::vector<ConfigResult>& changes,
                        bool emergency) const {
    std::string errors;
    for (const ConfigResult& result : changes) {
      const auto regressions = FindRegressions(tool.client(), result, emergency);
      if (!regressions.ok()) FailConfig(regressions.status());
      for (const auto& [kind, message] : *regressions) {
        if (kind == Regression::Kind::kAbandoned && !allow_abandoned_) {
          errors += message + "; correct the folder, or add --allow-abandoned\n";
        } else if (kind == Regression::Kind::kEmergency && !allow_undo_emergency_) {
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

  static int PublishInBatches(Tool& tool, const ConfigUpdate& update, const FolderPlan& plan) {
    std::vector<ConfigResult> published;
    try {
      for (ConfigUpdate& batch : SplitUpdate(update, plan.stored())) {
        std::ranges::move(Apply(tool, std::move(batch)), std::back_inserter(published));
      }
    } catch (const Failure&) {
      if (published.empty()) throw;
      Report(tool, published);
      Warn(fmt::format("only {} configurations are published; run the command again for the rest",
                       published.size()));
      throw;
    }
    return Report(tool, published);
  }

  bool dry_run_ = false;
  bool prune_ = false;
  bool split_ = false;
  bool allow_abandoned_ = false;
  bool allow_undo_emergency_ = false;
  StageFlags stages_;
  std::vector<std::string> formats_;
  std::string prefix_;
  std::vector<std::string> refs_;
  CLI::Option* prefix_flag_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> MakeConfigApply() { return std::make_unique<ConfigApply>(); }

}  // namespace conclave::ctl
