#include "client/ctl/config/changing_command.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "client/ctl/config/mistakes.h"
#include "client/ctl/config/regressions.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/check/candidate.h"
#include "client/documents/keys.h"
#include "client/documents/store/history.h"

namespace conclave::ctl {
namespace {

std::string TextOfResult(const ConfigResult& result) {
  const std::string name = Visible(result.name);
  std::string text;
  if (result.abandoned_version != 0) {
    text +=
        fmt::format("{}: the rollout of version {} is abandoned\n", name, result.abandoned_version);
  }
  if (result.schema_changed) text += fmt::format("{}: the schema is changed\n", name);
  if (!result.changed) {
    if (result.after.empty()) return text;
    if (result.version == 0) return text + fmt::format("{} is unchanged\n", name);
    return text + fmt::format("{} is unchanged at version {}\n", name, result.version);
  }
  if (result.after.empty()) return text + fmt::format("{} is deleted\n", name);
  text += fmt::format("{} has version {} now", name, result.version);
  if (result.restores != 0) text += fmt::format(", which restores version {}", result.restores);
  return text + "\n";
}

// Returns the lists of two or more existing layers that running readers report.
std::set<std::vector<std::string>> CombinationsInUse(const Client& client,
                                                     const ConfigResult& result) {
  std::set<std::vector<std::string>> combinations;
  const auto reports = client.List(Keys::Prefix(config::ReportsPrefix(result.name))).Wait();
  if (!reports.ok()) return combinations;  // a publisher needs no permission for reports
  for (const KeyValue& pair : reports->pairs) {
    const auto report = nlohmann::json::parse(pair.value, nullptr, /*allow_exceptions=*/false);
    if (!report.contains("layers")) continue;
    std::vector<std::string> layers;
    for (const nlohmann::json& layer : report["layers"]) {
      if (layer.is_string() &&
          result.after.contains(result.name + "@" + layer.get<std::string>())) {
        layers.push_back(layer.get<std::string>());
      }
    }
    if (layers.size() > 1) combinations.insert(std::move(layers));
  }
  return combinations;
}

void WarnOfCombinations(const Client& client, const ConfigUpdate& update,
                        const ConfigResult& result) {
  if (result.after.size() <= 2 || (!result.changed && !result.schema_changed)) return;
  const std::set<std::vector<std::string>> combinations = CombinationsInUse(client, result);
  if (combinations.empty()) return;
  config::Candidate candidate{
      .name = result.name, .documents = result.after, .format = result.format};
  if (const auto schema = update.schemas.find(result.name); schema != update.schemas.end()) {
    candidate.schema = schema->second;
  } else if (const auto stored = client.Get(config::SchemaKey(result.name)).Wait();
             stored.ok() && stored->has_value()) {
    candidate.schema = (*stored)->value;
  }
  for (const config::Fault& fault : config::CheckCombinations(candidate, combinations)) {
    Warn("a running reader will reject this version: " + config::TextOf(fault));
  }
}

}  // namespace

nlohmann::json JsonOfResult(const ConfigResult& result) {
  nlohmann::json object{
      {"name", result.name}, {"version", result.version}, {"changed", result.changed}};
  if (result.schema_changed) object["schema_changed"] = true;
  if (result.changed && result.after.empty()) object["deleted"] = true;
  if (result.restores != 0) object["restores"] = result.restores;
  if (result.abandoned_version != 0) object["abandoned_version"] = result.abandoned_version;
  return object;
}

void ChangingCommand::PrintWarnings(Tool& tool, const ConfigUpdate& update,
                                    const std::vector<ConfigResult>& results) {
  for (const ConfigResult& result : results) {
    for (const std::string& warning : result.warnings) Warn(warning);
    WarnOfCombinations(tool.client(), update, result);
  }
  WarnOfLikelyMistakes(tool.client(), update, results);
}

void ChangingCommand::WarnOfFormatChanges(Tool& tool, const ConfigUpdate& update) {
  for (const auto& [name, format] : update.formats) {
    const auto stored = ConfigStore(tool.client()).ReadDetails(name).Wait();
    if (!stored.ok()) continue;  // the document is new, or the publish reports the error
    const std::string_view before = config::EffectiveFormat(name, stored->format);
    if (before == format) continue;
    Warn(fmt::format("--format changes the format of {} and its layers from {} to {}", name, before,
                     format));
  }
}

void ChangingCommand::WarnOfRegressions(Tool& tool, const ConfigResult& result, bool emergency) {
  const auto regressions = FindRegressions(tool.client(), result, emergency);
  if (!regressions.ok()) {
    return Warn(fmt::format("cannot compare {} with its history: {}", result.name,
                            Tool::TextOf(regressions.status())));
  }
  for (const Regression& regression : *regressions) Warn(regression.message);
}

std::vector<ConfigResult> ChangingCommand::Apply(Tool& tool, ConfigUpdate update) {
  WantsJson(tool);  // rejects another output format before anything is written
  const ConfigUpdate context{
      .schemas = update.schemas, .based_on = update.based_on, .force = update.force};
  auto results = ConfigStore(tool.client()).Apply(std::move(update)).Wait();
  if (!results.ok()) FailConfig(results.status());
  PrintWarnings(tool, context, *results);
  return *std::move(results);
}

int ChangingCommand::Report(const Tool& tool, const ConfigResult& result) {
  if (WantsJson(tool)) {
    PrintJson(JsonOfResult(result));
  } else {
    Print(TextOfResult(result));
  }
  return kDone;
}

int ChangingCommand::Report(const Tool& tool, const std::vector<ConfigResult>& results) {
  if (!WantsJson(tool)) {
    for (const ConfigResult& result : results) Report(tool, result);
    return kDone;
  }
  nlohmann::json list = nlohmann::json::array();
  for (const ConfigResult& result : results) list.push_back(JsonOfResult(result));
  PrintJson(list);
  return kDone;
}

}  // namespace conclave::ctl
