#include <fmt/format.h>

#include <charconv>
#include <optional>

#include "absl/strings/str_split.h"
#include "client/config/check/merged.h"
#include "client/config/text/diff.h"
#include "client/config/text/document.h"
#include "client/ctl/command.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"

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
    throw Failure(kBadArguments, fmt::format("{} is no version: they are numbers from 1", word));
  }
  return *number;
}

ConfigLogEntry FindVersion(const ConfigStore& store, const std::string& name, std::int64_t number) {
  const auto history = store.Log(name, 0).Wait();
  if (!history.ok()) FailConfig(history.status());
  for (const ConfigLogEntry& version : *history) {
    if (version.number == number) return version;
  }
  throw Failure(kError, fmt::format("{} has no version {}", name, number),
                fmt::format("`conclavectl config history {}` lists them.", name));
}

template <typename Json>
const Json& At(const Json& value, const std::string& pointer) {
  try {
    return value.at(typename Json::json_pointer(pointer));
  } catch (const typename Json::exception&) {  // tidy: allow(exceptions) nlohmann/json reports so
    throw Failure(kError, fmt::format("there is nothing at {}", pointer));
  }
}

class Get : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--layers", layers_, "with these layers over it, later ones over earlier ones");
    flags.Number("--version", version_, "as it was in this version");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2) {
      throw Failure(kBadArguments, "config get takes a name and perhaps a /POINTER");
    }
    const bool wants_json = WantsJson(tool);
    const ConfigStore store(tool.client());
    ConfigDetails contents;
    if (version_ > 0) {
      ConfigLogEntry entry = FindVersion(store, words[0], version_);
      if (!entry.documents.contains(words[0])) {
        throw Failure(kError, fmt::format("version {} of {} has no document", version_, words[0]));
      }
      contents.documents = std::move(entry.documents);
      contents.format = std::move(entry.format);
    } else {
      contents = ReadConfig(store, words[0]);
    }
    const std::string& document = contents.documents.at(words[0]);
    if (words.size() == 1 && layers_.empty() && !wants_json) {
      PrintText(document);
      return kDone;
    }
    const std::vector<std::string> layers = absl::StrSplit(layers_, ',', absl::SkipEmpty());
    const json whole = ValueOf(words[0], contents.documents, layers, std::nullopt, contents.format);
    const json& value = words.size() == 2 ? At(whole, words[1]) : whole;
    if (value.is_string() && !wants_json) {
      PrintText(value.get<std::string>() + "\n");
    } else {
      PrintJson(value);
    }
    return kDone;
  }

 private:
  std::string layers_;
  std::int64_t version_ = 0;
};

class Rollback : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override { AddLogFlags(flags); }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2) {
      throw Failure(kBadArguments, "config rollback takes a name and perhaps a version");
    }
    WantsJson(tool);
    const auto result =
        ConfigStore(tool.client())
            .Restore(words[0], words.size() == 2 ? VersionOf(words[1]) : 0, Update().change)
            .Wait();
    if (!result.ok()) FailConfig(result.status());
    return Report(tool, *result);
  }
};

class Validate : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--schema", schema_, "check them with the schema in this file, without a server");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) throw Failure(kBadArguments, "config validate takes files");
    std::optional<std::string> schema;
    if (!schema_.empty()) schema = ReadTextFile(schema_);
    std::string faults;
    for (const std::string& word : words) {
      const auto [name, file] = NameAndFile(word);
      config::Texts texts{.name = file, .document = ReadTextFile(file), .schema = schema};
      // The format follows from the document's name, faults are told by the file's.
      if (config::IsYaml(name) != config::IsYaml(file)) texts.name = name;
      if (schema_.empty()) texts.schema = SchemaOf(tool, name);
      for (const config::Fault& fault :
           config::Merge(texts, config::Checks::kSchemaAndFlags).faults) {
        faults += (faults.empty() ? "" : "\n") + Visible(config::TextOf(fault));
      }
    }
    if (!faults.empty()) throw Failure(kInvalidInput, faults);
    return kDone;
  }

 private:
  // The store's, if there is a server and it has one.
  static std::optional<std::string> SchemaOf(Tool& tool, const std::string& name) {
    const auto contents = ConfigStore(tool.client()).Read(name.substr(0, name.find('@'))).Wait();
    if (contents.ok()) return contents->schema;
    if (absl::IsNotFound(contents.status())) return std::nullopt;
    FailConfig(contents.status());
  }

  std::string schema_;
};

class Diff : public Command {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 3) {
      throw Failure(kBadArguments, "config diff takes a name, and two versions, one, or a file");
    }
    const ConfigStore store(tool.client());
    const std::string& name = words[0];
    const ConfigContents now = ReadConfig(store, name);
    if (words.size() == 2 && !NumberOf(words[1]).has_value()) {
      return Compare({{name, now.documents.at(name)}}, "in the store",
                     {{name, ReadTextFile(words[1])}}, words[1]);
    }
    std::int64_t from = words.size() > 1 ? VersionOf(words[1]) : 0;
    if (from == 0) from = VersionBefore(store, name, now.version);
    const ConfigVersion before = FindVersion(store, name, from);
    const std::string label = fmt::format("version {}", from);
    if (words.size() < 3) return Compare(before.documents, label, now.documents, "now");
    const ConfigVersion after = FindVersion(store, name, VersionOf(words[2]));
    return Compare(before.documents, label, after.documents, "version " + words[2]);
  }

 private:
  static std::int64_t VersionBefore(const ConfigStore& store, const std::string& name,
                                    std::int64_t present) {
    const auto history = store.History(name, 0).Wait();
    if (!history.ok()) FailConfig(history.status());
    for (const ConfigVersion& version : *history) {
      if (version.abandoned.empty() && (present == 0 || version.number < present)) {
        return version.number;
      }
    }
    throw Failure(kError, name + " has no earlier version");
  }

  static int Compare(const ConfigTexts& before, const std::string& before_label,
                     const ConfigTexts& after, const std::string& after_label) {
    ConfigTexts names = before;
    names.insert(after.begin(), after.end());
    std::string text;
    for (const auto& [name, unused] : names) {
      const auto of = [&name = name](const ConfigTexts& texts) {
        const auto found = texts.find(name);
        return found == texts.end() ? std::string() : found->second;
      };
      text += config::DiffLines(of(before), of(after), fmt::format("{} ({})", name, before_label),
                                fmt::format("{} ({})", name, after_label));
    }
    PrintText(text);
    return text.empty() ? kDone : kDifferent;
  }
};

class History : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Number("--limit", limit_, "at most so many, the newest first");
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config history takes a name");
    const bool wants_json = WantsJson(tool);
    const auto history = ConfigStore(tool.client()).History(words[0], limit_).Wait();
    if (!history.ok()) FailConfig(history.status());
    json list = json::array();
    std::vector<std::vector<std::string>> rows{{"VERSION", "TIME", "AUTHOR", "REASON"}};
    for (const ConfigVersion& version : *history) {
      list.push_back({{"version", version.number},
                      {"time", version.time},
                      {"author", version.author},
                      {"reason", version.reason},
                      {"restores", version.restores},
                      {"abandoned", version.abandoned},
                      {"by_hand", version.by_hand}});
      std::string reason = version.by_hand ? "put by hand" : version.reason;
      if (version.restores != 0) reason += fmt::format(" [restores {}]", version.restores);
      if (!version.abandoned.empty()) reason += fmt::format(" [given up: {}]", version.abandoned);
      rows.push_back({std::to_string(version.number), version.time, version.author, reason});
    }
    if (wants_json) {
      PrintJson(list);
    } else {
      PrintLines(TableOf(rows));
    }
    return kDone;
  }

 private:
  std::int64_t limit_ = 20;
};

}  // namespace

std::vector<CommandEntry> ConfigCommands() {
  return {
      {"config get", "<name> [/pointer]", "Prints a configuration or a part of it", Make<Get>},
      {"config set", "<name> </pointer> <value>", "Changes one value of a document", MakeConfigSet},
      {"config edit", "<name>", "Changes a document in an editor", MakeConfigEdit},
      {"config validate", "<file> ...", "Checks documents before they are published",
       Make<Validate>},
      {"config publish", "<file> ...", "Publishes documents, at once or step by step",
       MakeConfigPublish},
      {"config diff", "<name> [version [version] | file]", "Shows what has changed", Make<Diff>},
      {"config history", "<name>", "Lists the versions of a configuration", Make<History>},
      {"config rollback", "<name> [version]", "Brings an older version back", Make<Rollback>},
      {"config status", "<name>", "Tells which instances run which version", MakeConfigStatus},
      {"config watch", "<name> [-- command ...]", "Prints each new value, or runs a command",
       MakeConfigWatch},
      {"config schema", "<name> [file]", "Prints or sets what documents must be like",
       MakeConfigSchema},
      {"config conduct", "[prefix]", "Moves roll-outs from step to step", MakeConfigConduct}};
}

}  // namespace conclave::ctl
