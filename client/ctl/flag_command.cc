// `flag eval`: evaluates feature flags in the tool itself, from the store or from a file. It needs
// no more of a server than a read, so it works against etcd and appears in no status.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include "absl/strings/str_split.h"
#include "client/ctl/command.h"
#include "client/ctl/config/texts.h"
#include "client/documents/check/merged.h"
#include "client/documents/flags/flag_document.h"
#include "client/documents/flags/ofrep.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;

json ParseJsonArgument(const std::string& what, const std::string& text) {
  absl::StatusOr<config::Document> document = config::ParseDocument("context", text);
  if (document.ok()) return std::move(document->value);
  throw Failure(kBadArguments,
                fmt::format("{} is not JSON: {}", what, std::string(document.status().message())));
}

// Sets NAME=STRING or NAME:=JSON. Dots nest, as they do in a rule's `var`.
void SetAttribute(const std::string& word, json& context) {
  const std::size_t equals = word.find('=');
  const bool is_json = equals > 0 && word[equals - 1] == ':';
  const std::string name = word.substr(0, is_json ? equals - 1 : equals);
  const std::string text = word.substr(equals + 1);
  const std::vector<std::string> path = absl::StrSplit(name, '.');
  if (name.empty() || path.size() > config::kLevelsMax) {
    throw Failure(kBadArguments, word + " does not name an attribute");
  }
  json* at = &context;
  for (const std::string& part : path) {
    if (!at->is_null() && !at->is_object()) break;
    at = &(*at)[part];
  }
  if (!at->is_null())
    throw Failure(kBadArguments, fmt::format("the attribute {} is given twice", name));
  *at = is_json ? ParseJsonArgument("the value of " + name, text) : json(text);
}

std::vector<std::string> RowOf(const json& result) {
  const std::string key = result.value("key", "");
  if (result.contains("errorCode")) return {key, "-", "-", "ERROR"};
  if (!result.contains("value")) return {key, "-", "-", result.value("reason", "")};
  return {key, result["value"].dump(), result.value("variant", ""), result.value("reason", "")};
}

class FlagEval : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--targeting-key", targeting_key_, "the user or other subject to evaluate for");
    flags.Text("--attributes", attributes_,
               "the context as a JSON object; NAME=STRING and NAME:=JSON add to it");
    flags.Text("--config", name_, "the configuration that holds the flags (default flags)");
    flags.Text("--layers", layers_, "apply these layers in order")->join(',');
    flags.Text("--file", file_, "read the flags from this file, without a server");
  }

  int Run(Tool& tool, const Words& words) override {
    const bool wants_json = WantsJson(tool);
    std::vector<std::string> names = words.after;
    json attributes =
        attributes_.empty() ? json::object() : ParseJsonArgument("--attributes", attributes_);
    if (!attributes.is_object()) throw Failure(kBadArguments, "--attributes must be a JSON object");
    if (!targeting_key_.empty()) SetAttribute("targetingKey=" + targeting_key_, attributes);
    for (const std::string& word : words.before) {
      if (word.find('=') == std::string::npos) {
        names.push_back(word);
      } else {
        SetAttribute(word, attributes);
      }
    }
    if (names.size() > 1) {
      throw Failure(kBadArguments, "flag eval takes one flag, and attributes such as country=de");
    }
    const absl::StatusOr<EvaluationContext> context = flags::ContextOf(attributes);
    if (!context.ok()) throw Failure(kBadArguments, std::string(context.status().message()));

    const flags::FlagSet set = Compile(file_.empty() ? FromStore(tool) : FromFile());
    const auto now = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
    const json answer = names.empty() ? flags::EvaluateAll(set, *context, now)
                                      : flags::EvaluateOne(set, names[0], *context, now);
    std::vector<std::vector<std::string>> rows{{"FLAG", "VALUE", "VARIANT", "REASON"}};
    std::string errors;
    for (const json& result : names.empty() ? answer["flags"] : json::array({answer})) {
      rows.push_back(RowOf(result));
      if (!result.contains("errorCode")) continue;
      errors += fmt::format("{}{}: {}", errors.empty() ? "" : "\n", rows.back()[0],
                            result.value("errorDetails", ""));
    }
    if (wants_json) {
      PrintJson(answer);
    } else if (names.empty() || errors.empty()) {
      PrintLines(TableOf(rows));
    }
    if (!errors.empty()) throw Failure(kError, errors);
    return kDone;
  }

 private:
  std::vector<std::string> Layers() const {
    return absl::StrSplit(layers_, ',', absl::SkipEmpty());
  }

  config::Texts FromStore(Tool& tool) const {
    const std::string name = name_.empty() ? "flags" : name_;
    const ConfigDetails stored = ReadConfig(ConfigStore(tool.client()), name);
    config::Texts texts{.name = name,
                        .document = stored.documents.at(name),
                        .schema = stored.schema,
                        .format = stored.format};
    for (const std::string& layer : Layers()) {
      const auto found = stored.documents.find(fmt::format("{}@{}", name, layer));
      if (found == stored.documents.end()) {
        Warn(fmt::format("{} has no layer {}", name, layer));
      } else {
        texts.layers.emplace_back(layer, found->second);
      }
    }
    return texts;
  }

  // The layer eu of flags.json is the file flags@eu.json beside it.
  config::Texts FromFile() const {
    if (!name_.empty()) throw Failure(kBadArguments, "--config and --file exclude each other");
    const std::string_view format = config::FormatOfExtension(file_);
    config::Texts texts{.name = file_, .document = ReadTextFile(file_, format)};
    const std::filesystem::path path(file_);
    texts.format = config::InferFormat(NameOfFile(path.filename().string()), texts.document);
    for (const std::string& layer : Layers()) {
      const std::string file =
          fmt::format("{}@{}{}", path.stem().string(), layer, path.extension().string());
      texts.layers.emplace_back(layer, ReadTextFile((path.parent_path() / file).string(), format));
    }
    return texts;
  }

  static flags::FlagSet Compile(const config::Texts& texts) {
    const config::Merged merged = config::Merge(texts);
    if (!merged.faults.empty()) throw Failure(kInvalidInput, config::TextOf(merged.faults));
    absl::StatusOr<flags::FlagSet> set = flags::FlagSet::Parse(merged.value);
    if (!set.ok()) {
      throw Failure(kInvalidInput,
                    fmt::format("{}: {}", texts.name, std::string(set.status().message())));
    }
    for (const flags::Warning& warning : flags::Warnings(texts.name, merged.value)) {
      Warn(fmt::format("{}: {}: {}", texts.name, warning.pointer, warning.message));
    }
    return *std::move(set);
  }

  std::string targeting_key_;
  std::string attributes_;
  std::string name_;
  std::string layers_;
  std::string file_;
};

}  // namespace

std::vector<CommandEntry> FlagCommands() {
  return {{"flag eval", "[flag] [attribute=value ...]",
           "Evaluates one feature flag, or all of them", Make<FlagEval>}};
}

}  // namespace conclave::ctl
