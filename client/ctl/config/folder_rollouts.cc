#include "client/ctl/config/folder_rollouts.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/ctl/config/fingerprints.h"
#include "client/ctl/config/interim_schema.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/draft.h"
#include "client/documents/store/history.h"
#include "client/documents/store/reach.h"

namespace conclave::ctl {
namespace {

struct ChangeReaders {
  bool any_running = false;
  bool any_affected = false;
  std::set<std::string> unread_layers = {};  // of those that change
  std::set<config::LayerList> layers = {};
};

ChangeReaders ReadersOfChange(const Client& client, const ConfigResult& change) {
  std::set<config::LayerList> lists;
  bool unknown_layers = false;
  for (const KeyValue& pair :
       ListStored(client, Keys::Prefix(config::ReportsPrefix(change.name)))) {
    const config::InstanceReport report = config::ReportOf(change.name, pair);
    if (report.state == "left") continue;
    if (report.layers.has_value()) lists.insert(*report.layers);
    unknown_layers = unknown_layers || !report.layers.has_value();
  }
  const config::Reach reach =
      config::ReachOf({change.name, change.format, change.before, change.after}, lists);
  config::ChangeParts read = unknown_layers ? reach.of_unknown_layers : config::ChangeParts();
  for (const auto& [layers, parts] : reach.by_layers) read.insert(parts.begin(), parts.end());
  ChangeReaders readers{.any_running = unknown_layers || !lists.empty(),
                        .any_affected = !read.empty(),
                        .layers = lists};
  for (const std::string& part : reach.all) {
    if (config::IsLayerPart(part) && !read.contains(part)) {
      readers.unread_layers.insert(part);
    }
  }
  return readers;
}

// Returns why no part of the change can be rolled out, or an empty string.
std::string ReasonAgainstStages(const ConfigResult& change, const ChangeReaders& readers,
                                bool force) {
  if (!change.changed) return "only its schema changes";
  if (change.before.empty()) return "it is new";
  if (change.after.empty()) return "it is deleted";
  if (force || readers.any_affected) return "";
  return readers.any_running ? "the change affects no running instance"
                             : "no running instance reads it";
}

// Readers validate the old and the new version with one schema, so it must accept both.
void PlanSchema(const ConfigResult& change, const config::Reading& stored, FolderRollout& rollout,
                ConfigUpdate& update) {
  if (!change.schema_changed) return;
  std::optional<std::string>& schema = update.schemas.at(change.name);
  if (SchemaAccepts(schema, change.name, change.before, change.format)) return;
  rollout.final_schema = schema;
  const auto accepts_both = [&](const std::optional<std::string>& candidate) {
    return SchemaAccepts(candidate, change.name, change.before, change.format) &&
           SchemaAccepts(candidate, change.name, change.after, change.format);
  };
  const absl::StatusOr<std::string> interim = InterimSchema(SchemaOf(stored), schema);
  if (!interim.ok() || !accepts_both(*interim)) {
    throw Failure(kInvalidInput,
                  Visible(fmt::format("cannot roll out {}: its old and new schema cannot be "
                                      "combined; nothing is published",
                                      change.name)),
                  "Commit a schema that accepts the old and the new texts first.");
  }
  schema = *interim;
}

void CheckFormatStays(const ConfigResult& change, const config::Reading& stored,
                      const ConfigUpdate& update) {
  const auto format = update.formats.find(change.name);
  if (format == update.formats.end() ||
      format->second == config::EffectiveFormat(change.name, FormatOf(stored))) {
    return;
  }
  throw Failure(kInvalidInput,
                Visible(fmt::format("{}: a rollout cannot change the format; publish the new "
                                    "format without stages",
                                    change.name)));
}

// Replaces the interim schema, unless another command has done that.
void SetFinalSchema(Tool& tool, const FolderRollout& rollout) {
  const config::Reading stored = ReadStored(tool.client(), rollout.name);
  if (!IsInterimSchema(SchemaOf(stored)) || VersionInForce(stored) != rollout.version ||
      StageUnderWay(stored).has_value()) {
    return;
  }
  const auto results = ConfigStore(tool.client())
                           .Apply({.schemas = {{rollout.name, rollout.final_schema}},
                                   .based_on_schemas = {{rollout.name, SchemaOf(stored)}}})
                           .Wait();
  if (!results.ok() && !absl::IsAborted(results.status())) FailConfig(results.status());
  if (results.ok() && !WantsJson(tool)) {
    Print(fmt::format("{}: the schema file replaces the interim schema\n", Visible(rollout.name)));
  }
}

}  // namespace

StagePlan PlanStages(Tool& tool, const StageFlags& stages, const std::vector<ConfigResult>& changes,
                     const std::map<std::string, config::Reading>& stored, ConfigUpdate& update) {
  StagePlan plan;
  for (const ConfigResult& change : changes) {
    const std::string& name = change.name;
    const bool exists = change.changed && !change.before.empty() && !change.after.empty();
    const ChangeReaders readers =
        exists && !stages.force() ? ReadersOfChange(tool.client(), change) : ChangeReaders();
    if (std::string reason = ReasonAgainstStages(change, readers, stages.force());
        !reason.empty()) {
      plan.at_once[name] = std::move(reason);
      continue;
    }
    CheckFormatStays(change, stored.at(name), update);
    update.formats.erase(name);
    FolderRollout rollout{.name = name};
    rollout.update = {.based_on = {{name, update.based_on.at(name)}},
                      .change = update.change,
                      .show_secrets = update.show_secrets};
    PlanSchema(change, stored.at(name), rollout, update);
    for (auto text = update.texts.lower_bound(name);
         text != update.texts.end() && text->first.starts_with(name);) {
      const bool moves = config::SplitLayer(text->first).name == name;
      if (moves) rollout.update.texts.insert(*text);
      text = moves ? update.texts.erase(text) : std::next(text);
    }
    rollout.unread_layers = readers.unread_layers;
    rollout.reader_layers = readers.layers;
    stages.AddStages(tool, rollout.update, rollout.unread_layers);
    if (const absl::Status valid = config::CheckUpdate(rollout.update); !valid.ok()) {
      FailConfig(valid);
    }
    plan.rollouts.push_back(std::move(rollout));
  }
  return plan;
}

bool TriesRegression(const FolderRollout& rollout, const ConfigResult& change,
                     const Regression& regression) {
  const std::string own = config::SplitLayer(regression.document).layer;
  const auto overrides = [&](const std::string& layer) {
    if (layer == own) return false;
    const Fingerprints values(change.after, change.name + "@" + layer, change.format);
    return std::ranges::any_of(regression.places,
                               [&](auto place) { return values.At(place) != 0; });
  };
  return std::ranges::any_of(rollout.reader_layers, [&](const config::LayerList& layers) {
    const auto first = own.empty() ? layers.begin() : std::ranges::find(layers, own);
    return (own.empty() || first != layers.end()) && std::none_of(first, layers.end(), overrides);
  });
}

std::vector<Failure> FollowRollouts(Tool& tool, const StageFlags& stages,
                                    const std::vector<FolderRollout>& rollouts,
                                    nlohmann::json& results) {
  // The cluster advances the others while this process shows the first.
  for (std::size_t i = 1; i < rollouts.size(); ++i) {
    if (rollouts[i].update.texts.empty()) continue;
    HandOverToCluster(tool, rollouts[i].name, stages.OptionsFor(rollouts[i].version));
  }
  std::vector<Failure> failures;
  for (const FolderRollout& rollout : rollouts) {
    const bool is_new = !rollout.update.texts.empty();
    const bool handed_over = is_new && &rollout != &rollouts.front();
    ConfigRolloutOptions options = stages.OptionsFor(rollout.version);
    if (handed_over) options.force = false;  // the stage records it
    try {
      FollowRollout(tool, rollout.name, std::move(options), handed_over || !is_new, &results);
      if (rollout.final_schema.has_value()) SetFinalSchema(tool, rollout);
    } catch (const Failure& failure) {
      const std::string subject = rollouts.size() > 1 ? Visible(rollout.name) + ": " : "";
      failures.emplace_back(failure.status(), subject + failure.what(), failure.advice());
      if (failure.status() == kInterrupted) break;
    }
  }
  return failures;
}

}  // namespace conclave::ctl
