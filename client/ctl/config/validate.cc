// `config validate`: runs the checks of a publish without writing, against the store or on the
// files alone, and says what it has checked.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>
#include <utility>

#include "absl/strings/str_split.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/mistakes.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/check/candidate.h"
#include "client/documents/keys.h"
#include "client/documents/store/draft.h"

namespace conclave::ctl {
namespace {

// Splits the words where a name repeats: dev/app.json and prod/app.json are checked separately.
std::vector<std::vector<std::string>> GroupsOfWords(const std::vector<std::string>& words) {
  std::vector<std::vector<std::string>> groups(1);
  std::set<std::string> names;
  for (const std::string& word : words) {
    const std::string name = NameAndFile(word).first;
    if (names.contains(name)) {
      groups.emplace_back();
      names.clear();
    }
    names.insert(name);
    groups.back().push_back(word);
  }
  return groups;
}

class ConfigValidate : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--schema", schema_file_,
               "check them with the schema in this file, without a server");
    flags.Texts("--ref", refs_, kRefHelp);
    flags.Switch("--offline", offline_, "check only the files, without a server");
    flags.Text("--layers", layer_list_, "also check the document with these layers together");
    flags.Text("--format", format_, kFormatHelp);
    flags.Switch("--show-secrets", show_secrets_, kShowSecretsHelp);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) throw Failure(kBadArguments, "config validate takes files");
    const bool wants_json = WantsJson(tool);
    const std::vector<std::string> layers = absl::StrSplit(layer_list_, ',', absl::SkipEmpty());
    layers_ = layers;
    if (schema_file_.empty() && !refs_.empty())
      throw Failure(kBadArguments, "--ref needs --schema");
    if (!schema_file_.empty()) schema_ = ReadSchemaFile(schema_file_, refs_);
    offline_ = offline_ || schema_.has_value();
    for (const std::vector<std::string>& group : GroupsOfWords(words)) {
      // A rollout in progress delays a publish, but does not make the files invalid.
      ConfigUpdate update{.dry_run = true, .emergency = true, .show_secrets = show_secrets_};
      files_ = AddFiles(group, format_, update);
      for (const ConfigResult& result : offline_ ? CheckFiles(update) : DryRun(tool, update)) {
        const std::optional<KeyValue> stored =
            offline_ ? std::nullopt : ReadStored(tool.client(), result.name).schema;
        Finish(result, stored.has_value() ? stored->value : schema_);
      }
    }
    if (wants_json) PrintJson(valid_);
    if (!wants_json) Print(summary_);
    if (!errors_.empty()) throw Failure(kInvalidInput, fmt::format("{}", fmt::join(errors_, "\n")));
    return kDone;
  }

 private:
  void AddError(const absl::Status& status) {
    errors_.emplace_back(WithFileNames(status, files_).message());
  }

  std::vector<ConfigResult> DryRun(Tool& tool, const ConfigUpdate& update) {
    auto results = ConfigStore(tool.client()).Apply(update).Wait();
    if (absl::IsUnavailable(results.status()) || absl::IsDeadlineExceeded(results.status())) {
      throw Failure(kBadConnection, Tool::TextOf(results.status()),
                    "With --offline, only the files are checked and no server is needed.");
    }
    if (absl::IsInvalidArgument(results.status())) {
      AddError(results.status());
      return {};
    }
    if (!results.ok()) FailConfig(results.status());
    ChangingCommand::PrintWarnings(tool, update, *results);
    WarnOfMisreadFiles(files_, format_, *results);
    return *std::move(results);
  }

  // Works as a publish to an empty store does.
  std::vector<ConfigResult> CheckFiles(ConfigUpdate update) {
    if (const absl::Status status = config::CheckUpdate(update); !status.ok()) FailConfig(status);
    std::vector<ConfigResult> results;
    for (const auto& [document, file] : files_) {
      const std::string name = config::SplitLayer(document).name;
      if (!files_.contains(name)) {
        throw Failure(kBadArguments, fmt::format("cannot check the layer {} without a server: give "
                                                 "the file of its document {} too",
                                                 file, name));
      }
      if (document != name) continue;
      if (schema_.has_value()) update.schemas = {{name, schema_}};
      absl::StatusOr<config::VersionDraft> draft = config::MakeDraft({.name = name}, update, {});
      if (!draft.ok()) {
        AddError(draft.status());
        continue;
      }
      for (const std::string& warning : draft->result.warnings) Warn(warning);
      results.push_back(std::move(draft->result));
    }
    return results;
  }

  // Checks what the dry run has left out, and records the outcome.
  void Finish(const ConfigResult& result, const std::optional<std::string>& schema) {
    const std::string& name = result.name;
    for (const std::string& layer : layers_) {
      if (result.after.contains(name + "@" + layer)) continue;
      errors_.push_back(NoSuchLayer(name, layer, result.after));
      return;
    }
    const config::Candidate candidate{.name = name,
                                      .documents = result.after,
                                      .stored = result.before,
                                      .format = result.format,
                                      .schema = schema,
                                      .show_secrets = show_secrets_};
    // A publish does not validate unchanged texts, but they may have been put by hand.
    std::vector<config::Fault> faults;
    if (!result.changed) faults = config::CheckCandidate(candidate).faults;
    if (faults.empty() && !layers_.empty())
      faults = config::CheckCombinations(candidate, {layers_});
    if (!faults.empty()) return AddError(absl::InvalidArgumentError(config::TextOf(faults)));
    if (result.abandoned_version != 0) {
      Warn(fmt::format("{}: version {} is being rolled out, so a publish has to wait", name,
                       result.abandoned_version));
    }
    if (!offline_ && !schema.has_value() && result.before.empty()) {
      Warn(
          fmt::format("{0} is not in the store, so only its syntax is checked; if it is stored "
                      "under another name, write NAME=FILE",
                      name));
    }
    const std::size_t count = result.after.size() - 1;
    std::string checked = result.format.empty() ? "syntax" : result.format + " syntax";
    checked += !schema.has_value() ? ", no schema"
               : offline_          ? ", schema " + schema_file_
                                   : ", the stored schema";
    if (count > 0) checked += count == 1 ? ", 1 layer" : fmt::format(", each of {} layers", count);
    if (!layers_.empty()) checked += fmt::format(", the combination {}", layer_list_);
    summary_ += Visible(fmt::format("{} is valid ({}{})", name, checked,
                                    offline_ ? "; the store was not read" : "")) +
                "\n";
    valid_.push_back({{"name", name},
                      {"format", result.format},
                      {"schema", schema.has_value()},
                      {"layers", count},
                      {"offline", offline_}});
  }

  std::string schema_file_;
  std::vector<std::string> refs_;
  bool offline_ = false;
  std::string layer_list_;
  std::string format_;
  bool show_secrets_ = false;

  std::vector<std::string> layers_;
  std::optional<std::string> schema_;
  std::map<std::string, std::string> files_;  // of the group that is being checked
  std::vector<std::string> errors_;
  std::string summary_;
  nlohmann::json valid_ = nlohmann::json::array();
};

}  // namespace

std::unique_ptr<Command> MakeConfigValidate() { return std::make_unique<ConfigValidate>(); }

}  // namespace conclave::ctl
