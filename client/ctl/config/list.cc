// `config list`: the configurations under a prefix. It reads no documents and no log entries, so
// its cost depends only on the number of names.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using Readings = std::map<std::string, config::Reading>;

// Reads the version numbers by their keys, because the log entries are stored between them.
void AddVersionNumbers(const Client& client, Readings& readings) {
  constexpr std::size_t kBatch = 100;
  for (auto next = readings.begin(); next != readings.end();) {
    auto first = next;
    Txn txn;
    for (; next != readings.end() && txn.then_ops().size() < kBatch; ++next) {
      txn.Then(GetOp(config::LogKey(next->first)));
    }
    const absl::StatusOr<TxnResult> result = client.Commit(std::move(txn)).Wait();
    if (!result.ok()) FailConfig(result.status());
    for (const OpResult& listing : result->results) {
      for (const KeyValue& pair : std::get<Listing>(listing).pairs) first->second.log = pair;
      ++first;
    }
  }
}

Readings ReadSummaries(const Client& client, const std::string& prefix) {
  Readings readings = ListConfigurations(client, prefix);
  const auto add = [&](auto key_of, std::optional<KeyValue> config::Reading::*field) {
    for (KeyValue& pair : ListStored(client, Keys::Prefix(key_of(prefix)))) {
      const auto found = readings.find(pair.key.substr(key_of("").size()));
      if (found != readings.end()) found->second.*field = std::move(pair);
    }
  };
  add(config::FormatKey, &config::Reading::format);
  add(config::StageKey, &config::Reading::stage);
  AddVersionNumbers(client, readings);
  return readings;
}

class ConfigList : public Command {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() > 1) throw Failure(kBadArguments, "config list takes at most one prefix");
    const std::string prefix = words.empty() ? "" : words[0];
    if (prefix.find('@') != std::string::npos) {
      throw Failure(kBadArguments, "the prefix is the start of a name, and has no '@'");
    }
    const bool wants_json = WantsJson(tool);
    nlohmann::json list = nlohmann::json::array();
    std::vector<std::vector<std::string>> rows{{"NAME", "VERSION", "FORMAT", "ROLLOUT", "LAYERS"}};
    for (const auto& [name, reading] : ReadSummaries(tool.client(), prefix)) {
      Add(reading, list, rows);
    }
    if (wants_json) {
      PrintJson(list);
    } else {
      PrintLines(TableOf(rows));
      if (list.empty() && !prefix.empty()) WarnOfUnusedPrefix(tool.client(), prefix);
    }
    return kDone;
  }

 private:
  static void Add(const config::Reading& reading, nlohmann::json& list,
                  std::vector<std::vector<std::string>>& rows) {
    std::vector<std::string> layers;
    layers.reserve(reading.layers.size());
    for (const auto& [layer, pair] : reading.layers) layers.push_back(layer);
    std::string format = config::FormatOf(reading);
    if (format.empty()) {
      format = config::IsYaml(reading.name) ? config::kYamlFormat : config::kJsonFormat;
    }
    const std::int64_t version = config::VersionInForce(reading);
    nlohmann::json object{
        {"name", reading.name}, {"version", version}, {"format", format}, {"layers", layers}};
    std::string rollout = "-";
    if (const std::optional<config::Stage> stage = config::StageUnderWay(reading)) {
      object["rollout"] = {{"version", stage->version.number}, {"percent", stage->percent}};
      rollout = fmt::format("version {} at {}%", stage->version.number, stage->percent);
    }
    std::string shown = version == 0 ? "by hand" : std::to_string(version);
    if (!reading.document.has_value()) {
      object["document_missing"] = true;
      shown = "no document";
    }
    list.push_back(std::move(object));
    rows.push_back(
        {reading.name, shown, format, rollout, fmt::format("{}", fmt::join(layers, ","))});
  }
};

}  // namespace

std::unique_ptr<Command> MakeConfigList() { return std::make_unique<ConfigList>(); }

}  // namespace conclave::ctl
