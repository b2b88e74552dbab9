#include "client/ctl/config/changing_command.h"

#include <fmt/format.h>

#include <utility>

#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

nlohmann::json JsonOfResult(const ConfigResult& result) {
  nlohmann::json object{
      {"name", result.name}, {"version", result.version}, {"changed", result.changed}};
  if (result.schema_changed) object["schema_changed"] = true;
  if (result.changed && result.after.empty()) object["deleted"] = true;
  if (result.restores != 0) object["restores"] = result.restores;
  if (result.abandoned_version != 0) object["abandoned_version"] = result.abandoned_version;
  return object;
}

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

}  // namespace

std::vector<ConfigResult> ChangingCommand::Apply(Tool& tool, ConfigUpdate update) {
  WantsJson(tool);  // rejects another output format before anything is written
  auto results = ConfigStore(tool.client()).Apply(std::move(update)).Wait();
  if (!results.ok()) FailConfig(results.status());
  for (const ConfigResult& result : *results) {
    for (const std::string& warning : result.warnings) Warn(warning);
  }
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
