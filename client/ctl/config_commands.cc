#include <fmt/chrono.h>
#include <fmt/format.h>

#include <charconv>
#include <optional>

#include <CLI/CLI.hpp>
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "client/ctl/command.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/interim_schema.h"
#include "client/ctl/config/mistakes.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/regressions.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;

constexpr int kDifferent = 1;

std::optional<std::int64_t> NumberOf(std::string_view word) {
  std::int64_t number = 0;
  const auto [last, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  if (error != std::errc() || last != word.data() + word.size() || number <= 0) return std::nullopt;
  return number;
}

std::int64_t VersionOf(std::string_view word) {
  const std::optional<std::int64_t> number = NumberOf(word);
  if (!number.has_value()) {
    throw Failure(kBadArguments,
                  fmt::format("invalid version {}: expected a number of at least 1", word));
  }
  return *number;
}

const json& At(const json& value, const std::string& pointer) {
  try {
    return value.at(json::json_pointer(pointer));
  } catch (const json::exception&) {  // tidy: allow(exceptions) nlohmann/json reports so
    throw Failure(kError, fmt::format("there is nothing at {}{}", pointer,
                                      PointerSuggestion(value, pointer)));
  }
}

class Get : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--layers", layers_, "apply these layers in order");
    version_flag_ = flags.Number("--version", version_, "read this version");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2) {
      throw Failure(kBadArguments, "config get takes a name and an optional /POINTER");
    }
    const bool wants_json = WantsJson(tool);
    const std::string& document = words[0];
    const auto [name, layer] = config::SplitLayer(document);
    if (document != name && !layers_.empty()) {
      throw Failure(kBadArguments, "--layers needs the name of a document, not of a layer");
    }
    const ConfigLogEntry contents = Read(tool, name);
    if (!contents.documents.contains(document)) {
      throw Failure(kError, NoSuchLayer(name, layer, contents.documents));
    }
    if (words.size() == 1 && layers_.empty() && !wants_json) {
      PrintText(contents.documents.at(document));
      return kDone;
    }
    const std::vector<std::string> layers = absl::StrSplit(layers_, ',', absl::SkipEmpty());
    for (const std::string& each : layers) {
      if (contents.documents.contains(name + "@" + each)) continue;
      Warn(NoSuchLayer(name, each, contents.documents));
    }
    const json whole = ValueOf(document, contents.documents, layers, std::nullopt, contents.format);
    const json& value = words.size() == 2 ? At(whole, words[1]) : whole;
    if (value.is_string() && !wants_json) {
      PrintText(value.get<std::string>() + (contents.format == config::kTextFormat ? "" : "\n"));
    } else {
      PrintJson(value);
    }
    return kDone;
  }

 private:
  ConfigLogEntry Read(Tool& tool, const std::string& name) const {
    if (version_ == 0) {
      if (version_flag_->count() > 0) Warn("--version 0 reads the version in force");
      ConfigDetails details = ReadConfig(ConfigStore(tool.client()), name);
      return {{.documents = std::move(details.documents)}, std::move(details.format)};
    }
    CheckKnownName(tool.client(), name);
    ConfigLogEntry entry = ReadVersion(tool.client(), name, VersionOf(std::to_string(version_)));
    if (entry.documents.contains(name)) return entry;
    throw Failure(kError, fmt::format("version {} of {} has no document", version_, name));
  }

  std::string layers_;
  std::int64_t version_ = 0;
  const CLI::Option* version_flag_ = nullptr;
};

class Rollback : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    AddLogFlags(flags);
    flags.Switch("--relax-schema", relax_schema_,
                 "suspend the schema if it rejects the old version, until the next apply");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2) {
      throw Failure(kBadArguments, "config rollback takes a name and an optional version");
    }
    WantsJson(tool);
    const std::int64_t version = words.size() == 2 ? VersionOf(words[1]) : 0;
    ConfigChange change = Update().change;
    if (version == 0) change.based_on = CheckRepeatedRollback(tool.client(), words[0], change);
    const ConfigStore store(tool.client());
    auto result = store.Restore(words[0], version, change).Wait();
    if (absl::IsInvalidArgument(result.status()) &&
        absl::EndsWith(result.status().message(), "change that first")) {
      if (!relax_schema_) {
        throw Failure(kInvalidInput,
                      std::string(result.status().message()) + ", or add --relax-schema");
      }
      RelaxSchema(tool.client(), words[0]);
      result = store.Restore(words[0], version, change).Wait();
    }
    if (absl::IsNotFound(result.status())) CheckKnownName(tool.client(), words[0]);
    if (!result.ok()) FailConfig(result.status());
    PrintWarnings(tool, {}, {*result});
    WarnOfRegressions(tool, *result, /*emergency=*/false);
    for (const auto& [document, text] : result->before) {
      if (result->after.contains(document)) continue;
      Warn(fmt::format("{} is deleted, because version {} does not have it", document,
                       result->restores));
    }
    return Report(tool, *result);
  }

 private:
  // Two people who react to one incident mean the same version. Fails if the version in force is
  // a recent rollback by another author. Returns the revision that it has checked.
  static std::int64_t CheckRepeatedRollback(const Client& client, const std::string& name,
                                            const ConfigChange& change) {
    constexpr std::chrono::minutes kOneIncident{30};
    const config::Reading stored = ReadStored(client, name);
    if (StageUnderWay(stored).has_value()) return 0;
    const auto log = ReadLoggedVersions(client, name, 1);
    if (!log.ok() || log->empty()) return 0;  // the rollback reports it
    const LoggedVersion& last = log->front();
    const std::time_t since =
        std::chrono::system_clock::to_time_t(std::chrono::system_clock::now() - kOneIncident);
    if (last.number != VersionInForce(stored) || last.restores == 0 ||
        last.author == change.author || last.time < fmt::format("{:%FT%TZ}", fmt::gmtime(since))) {
      return LastChange(stored);
    }
    throw Failure(
        kError,
        Visible(fmt::format("{} is rolled back already, to version {} ({}); to go further "
                            "back, name a version",
                            name, last.restores, Describe(last))),
        fmt::format("`conclavectl config history {}` lists them.", Visible(name)));
  }

  // The interim schema still masks the secrets.
  static void RelaxSchema(const Client& client, const std::string& name) {
    const std::optional<std::string> schema = SchemaOf(ReadStored(client, name));
    const absl::StatusOr<std::string> relaxed = InterimSchema(std::nullopt, schema);
    if (!relaxed.ok()) FailConfig(relaxed.status());
    const auto results =
        ConfigStore(client)
            .Apply({.schemas = {{name, *relaxed}}, .based_on_schemas = {{name, schema}}})
            .Wait();
    if (!results.ok()) FailConfig(results.status());
    Warn(name + " accepts every value until `config apply` or `config schema` sets its schema");
  }

  bool relax_schema_ = false;
};

class Diff : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--show-secrets", show_secrets_, kShowSecretsHelp);
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 3) {
      throw Failure(kBadArguments,
                    "config diff takes a name, followed by one version, two versions or a file");
    }
    if (tool.options().format != "simple") {
      Warn(fmt::format("-w {} has no effect on `config diff`", tool.options().format));
    }
    const Client& client = tool.client();
    const std::string name = config::SplitLayer(words[0]).name;
    if (words.size() == 3) CheckKnownName(client, name);
    if (words.size() == 2 && !NumberOf(words[1]).has_value()) {
      return CompareFile(ReadConfig(ConfigStore(client), name), words[0], words[1]);
    }
    ConfigLogEntry after =
        words.size() == 3 ? ReadVersion(client, name, VersionOf(words[2])) : Present(client, name);
    ConfigLogEntry before = words.size() > 1 ? ReadVersion(client, name, VersionOf(words[1]))
                                             : ReadVersionBefore(client, name, after.number);
    if (words[0] != name) {
      if (!before.documents.contains(words[0]) && !after.documents.contains(words[0])) {
        throw Failure(kError,
                      NoSuchLayer(name, config::SplitLayer(words[0]).layer, after.documents));
      }
      const auto other = [&](const auto& each) { return each.first != words[0]; };
      std::erase_if(before.documents, other);
      std::erase_if(after.documents, other);
    }
    StoredSecrets(client, name, show_secrets_)
        .MaskChange(before.documents, before.format, after.documents, after.format);
    std::string text =
        DiffTexts(before.documents, fmt::format("version {}", before.number), after.documents,
                  words.size() == 3 ? "version " + words[2] : "now");
    if (before.format != after.format && !before.format.empty() && !after.format.empty()) {
      text += fmt::format("The format of {} changed from {} to {}\n", name, before.format,
                          after.format);
    }
    return Show(text);
  }

 private:
  // Returns what is in force. Its number is 0 if it was changed by hand.
  static ConfigLogEntry Present(const Client& client, const std::string& name) {
    auto details = ConfigStore(client).ReadDetails(name).Wait();
    if (details.ok()) {
      return {{.number = details->version, .documents = details->documents}, details->format};
    }
    if (!absl::IsNotFound(details.status())) FailConfig(details.status());
    const std::int64_t last = config::LastPublished(ReadStored(client, name));
    if (last == 0) FailConfig(details.status());
    return {{.number = ReadVersion(client, name, last).documents.empty() ? last : 0}};
  }

  // A file that is named after a layer of the document is compared with that layer.
  int CompareFile(const ConfigDetails& now, std::string document, const std::string& file) const {
    const std::string named = NameOfFile(file.substr(file.rfind('/') + 1));
    if (named.starts_with(document + "@")) document = named;
    ConfigTexts stored;
    if (const auto found = now.documents.find(document); found != now.documents.end()) {
      stored.insert(*found);
    } else {
      const auto [name, layer] = config::SplitLayer(document);
      Warn(NoSuchLayer(name, layer, now.documents));
    }
    ConfigTexts local = {{document, ReadTextFile(file, now.format)}};
    if (!show_secrets_)
      config::Secrets(now.schema).MaskChange(stored, now.format, local, now.format);
    return Show(DiffTexts(stored, "in the store", local, file));
  }

  static int Show(const std::string& text) {
    PrintText(text);
    return text.empty() ? kDone : kDifferent;
  }

  bool show_secrets_ = false;
};

class History : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Number("--limit", limit_, "list at most this many versions, newest first");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config history takes a name");
    const bool wants_json = WantsJson(tool);
    if (limit_ < 0)
      throw Failure(kBadArguments, "--limit takes a number of versions, or 0 for all");
    const ConfigStore store(tool.client());
    const auto history = ReadLoggedVersions(tool.client(), words[0], limit_);
    if (!history.ok()) FailConfig(history.status());
    if (history->empty()) ReadConfig(store, words[0]);  // fails unless it was put by hand
    json list = json::array();
    std::vector<std::vector<std::string>> rows{{"VERSION", "TIME", "AUTHOR", "USER", "REASON"}};
    bool users = false;
    for (std::size_t i = 0; i < history->size(); ++i) {
      const LoggedVersion& version = (*history)[i];
      list.push_back({{"version", version.number},
                      {"time", version.time},
                      {"author", version.author},
                      {"user", version.user},
                      {"reason", version.reason},
                      {"format", version.format},
                      {"restores", version.restores},
                      {"abandoned", version.abandoned},
                      {"deleted", IsDeletion(version)},
                      {"by_hand", version.by_hand}});
      if (version.emergency) list.back()["emergency"] = true;
      // The format before the last row is unknown, unless that is the first version.
      std::string format_before = version.number == 1 ? "" : version.format;
      if (i + 1 < history->size()) format_before = (*history)[i + 1].format;
      rows.push_back({std::to_string(version.number), version.time, version.author, version.user,
                      ReasonOf(version, format_before)});
      users = users || !version.user.empty();
    }
    for (std::vector<std::string>& row : rows) {
      if (!users) row.erase(row.end() - 2);
    }
    if (wants_json) {
      PrintJson(list);
    } else {
      PrintLines(TableOf(rows));
      if (limit_ != 0 && std::ssize(*history) == limit_ && history->back().number > 1) {
        PrintNotice("--limit 0 shows the older versions too.");
      }
    }
    return kDone;
  }

 private:
  // An entry that cannot be parsed has no documents either, but it has no time.
  static bool IsDeletion(const ConfigLogEntry& version) {
    return version.documents.empty() && !version.time.empty();
  }

  static std::string ReasonOf(const LoggedVersion& version, const std::string& format_before) {
    std::string reason = version.by_hand ? "put by hand" : version.reason;
    if (IsDeletion(version)) reason += " [deleted]";
    if (version.emergency) reason += " [emergency]";
    if (version.restores != 0) reason += fmt::format(" [restores {}]", version.restores);
    if (!version.abandoned.empty()) reason += fmt::format(" [given up: {}]", version.abandoned);
    if (!version.format.empty() && version.format != format_before) {
      reason += fmt::format(" [format {}]", version.format);
    }
    return reason;
  }

  std::int64_t limit_ = 20;
};

}  // namespace

std::vector<CommandEntry> ConfigCommands() {
  return {
      {"config get", "<name> [/pointer]", "Prints a configuration or a part of it", Make<Get>},
      {"config set", "<name> </pointer> <value>", "Changes one value of a document", MakeConfigSet},
      {"config edit", "<name>", "Changes a document in an editor", MakeConfigEdit},
      {"config validate", "<file> ...", "Validates documents without publishing them",
       MakeConfigValidate},
      {"config apply", "<path>", "Publishes a folder atomically and shows the differences",
       MakeConfigApply},
      {"config list", "[prefix]", "Lists configurations with their layers and versions",
       MakeConfigList},
      {"config delete", "<name> ...", "Deletes configurations or layers", MakeConfigDelete},
      {"config grant", "<name>", "Lets roles read or change a configuration", MakeConfigGrant},
      {"config publish", "<file> ...", "Publishes documents, at once or in stages",
       MakeConfigPublish},
      {"config diff", "<name> [version [version] | file]",
       "Compares two versions, or a version and a file", Make<Diff>},
      {"config history", "<name>", "Lists the versions of a configuration", Make<History>},
      {"config rollback", "<name> [version]", "Restores an earlier version", Make<Rollback>},
      {"config status", "<name>", "Shows which version each instance runs", MakeConfigStatus},
      {"config watch", "<name> [-- command ...]", "Prints each new value, or runs a command",
       MakeConfigWatch},
      {"config render", "[name] --to <file>", "Keeps files up to date and reloads their service",
       MakeConfigRender},
      {"config reader", "<name>", "Reads for its parent process, over a line protocol",
       MakeConfigReader},
      {"config schema", "<name> [file]", "Prints or sets the JSON Schema of a configuration",
       MakeConfigSchema},
      {"config resume", "<name>", "Continues a rollout that has stopped", MakeConfigResume},
      {"config conduct", "[prefix]", "Runs a controller that advances staged rollouts",
       MakeConfigConduct}};
}

}  // namespace conclave::ctl
