// `config apply`: makes the store match a folder. It shows the differences and publishes them in
// one transaction, which fails if one of these configurations has changed in between.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include <CLI/CLI.hpp>
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/folder.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stored.h"
#include "client/documents/keys.h"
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
  FolderPlan(const Client& client, std::string prefix, ConfigUpdate& update)
      : client_(client), prefix_(std::move(prefix)), update_(update) {}

  // Adds the documents, layers and schemas. Moves the files that it cannot use to `skipped`.
  void AddFolder(FolderFiles& files, const std::vector<std::string>& refs) {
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

  const std::map<std::string, std::string>& files() const { return files_; }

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
    if (format->empty() && !last.ends_with(".json"))
      format = KnownFormat(config::SplitLayer(document).name);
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
    update_.texts[document] = std::move(text);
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
  ConfigUpdate& update_;
  std::map<std::string, std::string> files_;  // the path of each document and layer
  std::map<std::string, config::Reading> stored_;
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

class ConfigApply : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Switch("--dry-run", dry_run_, "validate and show the differences, but publish nothing");
    flags.Switch("--prune", prune_, "delete the documents, layers and schemas that have no file");
    flags.Texts("--ref", refs_, kRefHelp);
    prefix_flag_ = flags.Text("--prefix", prefix_, "publish as PREFIX/NAME, and prune only there");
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
    FolderFiles files = ListFolder(words[0]);
    ConfigUpdate update = Update();
    FolderPlan plan(tool.client(), prefix_, update);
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
    return ShowAndPublish(tool, std::move(update), plan);
  }

 private:
  int ShowAndPublish(Tool& tool, ConfigUpdate update, FolderPlan& plan) const {
    const ConfigStore store(tool.client());
    update.dry_run = true;
    auto results = store.Apply(update).Wait();
    if (!results.ok()) FailConfig(WithFileNames(results.status(), plan.files()));
    std::set<std::string> changed;
    for (const ConfigResult& result : *results) {
      if (!result.changed && !result.schema_changed) {
        for (const std::string& warning : result.warnings) Warn(warning);
        if (result.abandoned_version != 0) Warn(result.name + ": its rollout continues");
        continue;
      }
      changed.insert(result.name);
      if (!WantsJson(tool)) PrintText(DiffOfResult(result, plan.Stored(result.name), update));
    }
    // An unchanged configuration must neither conflict nor lose its rollout to --emergency.
    const auto unchanged = [&](const auto& each) {
      return !changed.contains(config::SplitLayer(each.first).name);
    };
    std::erase_if(update.texts, unchanged);
    std::erase_if(update.schemas, unchanged);
    const std::size_t total = results->size();
    std::erase_if(*results, [&](const ConfigResult& each) { return !changed.contains(each.name); });
    if (dry_run_ || changed.empty()) {
      PrintWarnings(tool, update, *results);
      if (WantsJson(tool)) return Report(tool, *results);
      Print(changed.empty() ? fmt::format("Nothing to change: {} up to date.\n", total)
                            : fmt::format("Dry run: {} to change, {} up to date.\n", changed.size(),
                                          total - changed.size()));
      return kDone;
    }
    update.dry_run = false;
    return Report(tool, Apply(tool, std::move(update)));
  }

  bool dry_run_ = false;
  bool prune_ = false;
  std::string prefix_;
  std::vector<std::string> refs_;
  CLI::Option* prefix_flag_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> MakeConfigApply() { return std::make_unique<ConfigApply>(); }

}  // namespace conclave::ctl
