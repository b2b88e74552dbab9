// `config status`: the version in force, the rollout in progress, and the version and state of each
// instance. It reads one entry of the history.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "client/config/tally.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/rollout.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"

namespace conclave::ctl {
namespace {

using config::InstanceReport;
using nlohmann::json;

struct Overview {
  std::string name = {};
  ConfigDetails details = {};
  std::optional<ConfigLogEntry> in_force = {};
  std::optional<config::Stage> stage = {};
  std::string waiting = {};  // the evidence that the stage lacks
  bool has_controller = true;
  std::vector<InstanceReport> instances = {};  // those that need attention come first
  std::set<std::string> layers = {};
  std::set<std::string> missing_layers = {};  // that instances ask for
};

// Returns nothing for a key that the user may not read, because the rest is still useful.
std::optional<KeyValue> GetIfAllowed(const Client& client, const std::string& key) {
  auto pair = client.Get(key).Wait();
  if (absl::IsPermissionDenied(pair.status())) return std::nullopt;
  if (!pair.ok()) FailConfig(pair.status());
  return *std::move(pair);
}

void AddRollout(const Client& client, const Listing& reports, Overview& overview) {
  const std::optional<KeyValue> pair = GetIfAllowed(client, config::StageKey(overview.name));
  const auto stage = config::ParseStage(pair.has_value() ? pair->value : "");
  // The rollout may have ended since the documents were read.
  const bool same = stage.ok() && stage->version.number == overview.details.stage->version.number;
  overview.stage = same ? *stage : config::Stage{*overview.details.stage};
  if (!same) return;
  const auto controllers =
      client.List(Keys::Prefix(config::ConductorsName(overview.name) + "/"), {.count_only = true})
          .Wait();
  overview.has_controller = !controllers.ok() || controllers->count > 0;
  if (stage->force) return;
  config::Tally tally(overview.name, stage->version.number);
  tally.Reset(reports);
  const config::ChangedTexts changed =
      config::ChangesBetween(overview.details.documents, stage->version.documents);
  overview.waiting = tally.EvidenceFor(*stage, changed).missing;
}

void AddLayers(Overview& overview) {
  for (const auto& [document, text] : overview.details.documents) {
    if (document != overview.name) overview.layers.insert(config::SplitLayer(document).layer);
  }
  for (const InstanceReport& instance : overview.instances) {
    if (!instance.layers.has_value()) continue;
    for (const std::string& layer : *instance.layers) {
      const bool staged = overview.stage.has_value() &&
                          overview.stage->version.documents.contains(overview.name + "@" + layer);
      if (!staged && !overview.layers.contains(layer)) overview.missing_layers.insert(layer);
    }
  }
}

Overview ReadOverview(const Client& client, const std::string& name) {
  Overview overview{.name = name, .details = ReadConfig(ConfigStore(client), name)};
  if (const std::int64_t version = overview.details.version; version != 0) {
    const std::optional<KeyValue> pair = GetIfAllowed(client, config::LogEntryKey(name, version));
    if (auto entry = config::ParseVersion(pair.has_value() ? pair->value : ""); entry.ok()) {
      entry->number = version;
      overview.in_force = *std::move(entry);
    }
  }
  const auto reports = client.List(Keys::Prefix(config::ReportsPrefix(name))).Wait();
  if (!reports.ok()) FailConfig(reports.status());
  for (const KeyValue& pair : reports->pairs) {
    overview.instances.push_back(config::ReportOf(name, pair));
  }
  std::ranges::stable_partition(overview.instances,
                                [](const InstanceReport& each) { return each.state != "applied"; });
  if (overview.details.stage.has_value()) AddRollout(client, *reports, overview);
  AddLayers(overview);
  return overview;
}

json JsonOf(const Overview& overview) {
  json value{{"version", overview.details.version},
             {"revision", overview.details.revision},
             {"layers", overview.layers},
             {"missing_layers", overview.missing_layers},
             {"instances", json::array()}};
  if (overview.in_force.has_value()) {
    value["author"] = overview.in_force->author;
    value["user"] = overview.in_force->user;
  }
  if (const std::optional<config::Stage>& stage = overview.stage; stage.has_value()) {
    value["stage"] = {{"version", stage->version.number},
                      {"percent", stage->percent},
                      {"user", stage->user},
                      {"forced", stage->force},
                      {"waiting", overview.waiting},
                      {"paused", !overview.has_controller}};
  }
  for (const InstanceReport& instance : overview.instances) {
    json& added = value["instances"].emplace_back(json{{"name", instance.name},
                                                       {"version", instance.version},
                                                       {"state", instance.state},
                                                       {"reason", instance.reason},
                                                       {"labels", instance.labels}});
    if (instance.layers.has_value()) added["layers"] = *instance.layers;
  }
  return value;
}

std::string WithUser(const ConfigVersion& version, const std::string& user) {
  return Describe(version) + (user.empty() ? "" : fmt::format(" (user {})", user));
}

std::vector<std::string> HeadLines(const Overview& overview) {
  const ConfigDetails& details = overview.details;
  std::vector<std::string> lines;
  if (overview.in_force.has_value()) {
    lines.push_back("in force: " + WithUser(*overview.in_force, overview.in_force->user));
  } else if (details.version != 0) {
    lines.push_back(fmt::format("in force: version {}", details.version));
  } else {
    lines.push_back(fmt::format("in force: put by hand at revision {}", details.revision));
  }
  if (const std::optional<config::Stage>& stage = overview.stage; stage.has_value()) {
    lines.push_back(fmt::format("rolled out to {} %: {}", stage->percent,
                                WithUser(stage->version, stage->user)));
    if (stage->force) lines.emplace_back("  forced: the stages advance without evidence");
    if (!overview.waiting.empty()) lines.push_back("  waiting: " + overview.waiting);
    if (!overview.has_controller) {
      lines.push_back("  paused: no controller is running. " + RolloutAdvice(overview.name));
    }
  }
  if (!overview.layers.empty()) lines.push_back("layers: " + config::ShortList(overview.layers));
  return lines;
}

std::string VersionText(std::int64_t version) {
  return version == 0 ? "by hand" : std::to_string(version);
}

void PrintInstances(const std::vector<InstanceReport>& instances) {
  if (instances.empty()) return Print("no instance reads it\n");
  std::map<std::pair<std::int64_t, std::string>, std::size_t> counts;
  std::vector<std::vector<std::string>> rows{
      {"INSTANCE", "VERSION", "STATE", "LABELS", "LAYERS", "REASON"}};
  for (const InstanceReport& instance : instances) {
    ++counts[{instance.version, instance.state}];
    rows.push_back(
        {instance.name, VersionText(instance.version), instance.state, TextOf(instance.labels),
         instance.layers.has_value() ? fmt::format("{}", fmt::join(*instance.layers, ",")) : "?",
         instance.reason});
  }
  PrintLines(TableOf(rows));
  // The table of a large fleet does not fit on a screen.
  constexpr std::size_t kRowsWithoutTotals = 20;
  if (instances.size() <= kRowsWithoutTotals) return;
  for (const auto& [group, count] : counts) {
    Print(fmt::format("{} of {} instances: version {}, {}\n", count, instances.size(),
                      VersionText(group.first), Visible(group.second)));
  }
}

class Status : public Command {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config status takes a name");
    const bool wants_json = WantsJson(tool);
    const Overview overview = ReadOverview(tool.client(), words[0]);
    if (wants_json) {
      PrintJson(JsonOf(overview));
      return kDone;
    }
    for (const std::string& line : HeadLines(overview)) Print(Visible(line) + "\n");
    PrintInstances(overview.instances);
    if (!overview.missing_layers.empty()) {
      Warn("instances ask for layers that do not exist: " +
           config::ShortList(overview.missing_layers));
    }
    return kDone;
  }
};

}  // namespace

std::unique_ptr<Command> MakeConfigStatus() { return std::make_unique<Status>(); }

}  // namespace conclave::ctl
