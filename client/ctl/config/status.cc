// `config status`: the version in force, the rollout in progress, and the version and state of each
// instance. It reads one entry of the history.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/rollout.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/rollout_state.h"
#include "client/documents/store/tally.h"

namespace conclave::ctl {
namespace {

using config::InstanceReport;
using nlohmann::json;

struct Overview {
  std::string name = {};
  ConfigDetails details = {};
  std::optional<ConfigLogEntry> in_force = {};
  std::optional<config::Stage> stage = {};
  std::string waiting = {};                          // the evidence that the stage lacks
  std::optional<config::RolloutState> rollout = {};  // unset if the election cannot be read
  std::vector<InstanceReport> instances = {};        // those that need attention come first
  std::set<std::string> layers = {};
  std::set<std::string> missing_layers = {};  // that instances ask for
  std::set<std::string> shared_names = {};    // that several hosts use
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
  const auto election = client.Commit(config::ReadElectionTxn(overview.name)).Wait();
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  if (election.ok()) {
    overview.rollout = config::StateOfRollout(*stage, *election, now.time_since_epoch().count());
  }
  if (stage->force) return;
  config::Tally tally(overview.name, stage->version.number);
  tally.Reset(reports);
  const ConfigDetails& details = overview.details;
  tally.SetReach(
      config::ReachOf({overview.name, details.format, details.documents, stage->version.documents},
                      tally.layer_lists()));
  overview.waiting = tally.EvidenceFor(*stage).missing;
  if (!overview.waiting.empty() || stage->check == 0) return;
  const std::set<std::string> unchecked = tally.Unchecked(*stage, stage->check);
  if (!unchecked.empty()) overview.waiting = config::NoLastCheck(unchecked);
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

// Two reports with one name prove nothing, because one may be left over from before a restart.
std::set<std::string> SharedNames(const std::vector<InstanceReport>& instances) {
  std::map<std::string, std::size_t> reports;
  for (const InstanceReport& instance : instances) ++reports[instance.name];
  std::set<std::string> names;
  for (const InstanceReport& instance : instances) {
    if (instance.shared_name && reports[instance.name] > 1) names.insert(instance.name);
  }
  return names;
}

// Processes that share a name are one instance.
std::size_t CountNames(const std::vector<InstanceReport>& reports) {
  std::set<std::string> names;
  for (const InstanceReport& report : reports) names.insert(report.name);
  return names.size();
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
  std::ranges::stable_partition(overview.instances, [](const InstanceReport& each) {
    return each.state != "applied" || !each.reason.empty() || !each.trouble.empty();
  });
  if (overview.details.stage.has_value()) AddRollout(client, *reports, overview);
  AddLayers(overview);
  overview.shared_names = SharedNames(overview.instances);
  return overview;
}

void AddRolloutJson(const config::RolloutState& rollout, json& stage) {
  stage["controller"] = rollout.controller;
  if (rollout.handed_over) stage["cluster"] = {{"member", rollout.member}, {"user", rollout.user}};
  if (!rollout.stopped.empty()) stage["stopped"] = rollout.stopped;
  if (rollout.bake_seconds_left) stage["bake_seconds_left"] = *rollout.bake_seconds_left;
  if (rollout.seconds_left) stage["seconds_left"] = *rollout.seconds_left;
}

json JsonOf(const Overview& overview) {
  json value{{"version", overview.details.version},
             {"revision", overview.details.revision},
             {"layers", overview.layers},
             {"missing_layers", overview.missing_layers},
             {"instance_count", CountNames(overview.instances)},
             {"instances", json::array()}};
  if (!overview.shared_names.empty()) value["shared_names"] = overview.shared_names;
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
                      {"paused", overview.rollout && overview.rollout->controller.empty()}};
    if (!stage->note.empty()) value["stage"]["note"] = stage->note;
    if (overview.rollout.has_value()) AddRolloutJson(*overview.rollout, value["stage"]);
  }
  for (const InstanceReport& instance : overview.instances) {
    json& added = value["instances"].emplace_back(json{{"name", instance.name},
                                                       {"version", instance.version},
                                                       {"state", instance.state},
                                                       {"reason", instance.reason},
                                                       {"labels", instance.labels}});
    if (instance.layers.has_value()) added["layers"] = *instance.layers;
    if (instance.health_check) added["health_check"] = true;
    if (!instance.trouble.empty()) added["trouble"] = instance.trouble;
  }
  return value;
}

std::string WithUser(const ConfigVersion& version, const std::string& user) {
  return Describe(version) + (user.empty() ? "" : fmt::format(" (user {})", user));
}

std::string TimeLeftText(std::int64_t seconds) {
  if (seconds < 60) return fmt::format("{}s", seconds);
  if (seconds < 3600) return fmt::format("{}m{}s", seconds / 60, seconds % 60);
  return fmt::format("{}h{}m", seconds / 3600, seconds % 3600 / 60);
}

void AddRolloutLines(const std::string& name, const config::RolloutState& rollout,
                     std::vector<std::string>& lines) {
  const std::string cluster = fmt::format("the cluster (member {}{})", rollout.member,
                                          rollout.user.empty() ? "" : ", as user " + rollout.user);
  if (rollout.controller.empty()) {
    if (!rollout.stopped.empty()) lines.push_back("  stopped: " + rollout.stopped);
    lines.push_back("  paused: no controller advances it. " + RolloutAdvice(name));
  } else if (rollout.controller == "cluster") {
    lines.push_back("  advanced by " + cluster);
  } else {
    lines.push_back("  advanced by a client process, " +
                    (rollout.handed_over ? "and after that by " + cluster : "while that runs"));
  }
  if (rollout.bake_seconds_left && rollout.seconds_left) {
    lines.push_back(fmt::format("  time left: {} in this stage, at least {} in all",
                                TimeLeftText(*rollout.bake_seconds_left),
                                TimeLeftText(*rollout.seconds_left)));
  }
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
    if (!stage->note.empty()) lines.push_back("  note: " + stage->note);
    if (overview.rollout.has_value()) AddRolloutLines(overview.name, *overview.rollout, lines);
  }
  if (!overview.layers.empty()) lines.push_back("layers: " + config::ShortList(overview.layers));
  return lines;
}

std::string VersionText(std::int64_t version) {
  return version == 0 ? "by hand" : std::to_string(version);
}

std::vector<std::string> RowOf(const InstanceReport& report) {
  std::string reason = report.reason;
  if (!report.trouble.empty()) reason += (reason.empty() ? "" : "; ") + report.trouble;
  const std::string layers =
      report.layers.has_value() ? fmt::format("{}", fmt::join(*report.layers, ",")) : "?";
  return {report.name, VersionText(report.version), report.state, TextOf(report.labels), layers,
          reason};
}

// An instance counts once for each version and state that one of its processes has.
void PrintTotals(const std::vector<InstanceReport>& reports) {
  std::map<std::pair<std::int64_t, std::string>, std::set<std::string>> groups;
  for (const InstanceReport& report : reports) {
    groups[{report.version, report.state}].insert(report.name);
  }
  const std::size_t instances = CountNames(reports);
  for (const auto& [group, names] : groups) {
    Print(fmt::format("{} of {} instances: version {}, {}\n", names.size(), instances,
                      VersionText(group.first), Visible(group.second)));
  }
}

// Processes of one instance that report the same share a row.
void PrintInstances(const std::vector<InstanceReport>& reports) {
  if (reports.empty()) return Print("no instance reads it\n");
  std::vector<std::vector<std::string>> rows{
      {"INSTANCE", "VERSION", "STATE", "LABELS", "LAYERS", "REASON"}};
  std::map<std::vector<std::string>, std::size_t> processes;
  for (const InstanceReport& report : reports) {
    std::vector<std::string> row = RowOf(report);
    if (++processes[row] == 1) rows.push_back(std::move(row));
  }
  if (CountNames(reports) != reports.size()) {
    for (std::vector<std::string>& row : rows) {
      std::string cell = &row == &rows.front() ? "PROCESSES" : std::to_string(processes[row]);
      row.push_back(std::move(cell));  // last, because scripts read the others by position
    }
  }
  PrintLines(TableOf(rows));
  // The table of a large fleet does not fit on a screen.
  constexpr std::size_t kRowsWithoutTotals = 20;
  if (rows.size() - 1 > kRowsWithoutTotals) PrintTotals(reports);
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
    if (!overview.shared_names.empty()) {
      Warn(
          fmt::format("several hosts share an instance name, so rollouts count them as one: {}; "
                      "give each host its own name",
                      config::ShortList(overview.shared_names)));
    }
    return kDone;
  }
};

}  // namespace

std::unique_ptr<Command> MakeConfigStatus() { return std::make_unique<Status>(); }

}  // namespace conclave::ctl
