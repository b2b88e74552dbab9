#include "jepsen-style-tests/checker/config_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "nlohmann/json.hpp"

namespace conclave::checker {
namespace {

using nlohmann::json;

json ParseOrNull(const std::string& text) {
  json value = json::parse(text, nullptr, /*allow_exceptions=*/false);
  return value.is_discarded() ? json() : value;
}

class ConfigRules {
 public:
  ConfigRules(const ConfigHistory& history, const EventLog& log, const ConfigRulesOptions& options)
      : history_(history),
        log_(log),
        options_(options),
        versions_(log),
        last_revision_(log.last_revision()),
        document_("config/" + history.name),
        stage_("config.stage/" + history.name) {
    for (int64_t revision = log.first_revision(); revision <= last_revision_; ++revision) {
      for (const KvEvent& event : log.At(revision)) {
        if (event.key != document_ && !event.key.starts_with(document_ + "@")) continue;
        if (changes_.empty() || changes_.back() != revision) changes_.push_back(revision);
      }
    }
  }

  Report Check() && {
    for (const ConfigObservation& observation : history_.observations) CheckValue(observation);
    CheckHandOver();
    for (const ConfigObservation& observation : history_.observations) CheckRest(observation);
    for (const ConfigPublication& publication : history_.publications) CheckChange(publication);
    for (const int64_t revision : changes_) CheckEvidence(revision);
    if (history_.observations.size() < options_.observations_min ||
        history_.publications.size() < options_.publications_min) {
      report_.Invalidate(fmt::format("only {} observations and {} publications",
                                     history_.observations.size(), history_.publications.size()));
    }
    return std::move(report_).Finish(history_.observations.size() + history_.publications.size());
  }

 private:
  std::string Text(const std::string& key, int64_t revision) const {
    const mvccpb::KeyValue* const pair = versions_.Get(key, revision);
    return pair == nullptr ? "" : pair->value();
  }

  // What a service with that layer should make of the store as it was.
  json ValueInForce(const std::string& layer, int64_t revision) const {
    json value = ParseOrNull(Text(document_, revision));
    const std::string patch = Text(document_ + "@" + layer, revision);
    if (!patch.empty()) value.merge_patch(ParseOrNull(patch));
    return value;
  }
  // Likewise of the version that was being rolled out.
  json ValueStaged(const std::string& layer, int64_t revision) const {
    const json stage = ParseOrNull(Text(stage_, revision));
    if (!stage.is_object()) return {};
    const json& documents = stage["documents"];
    json value = ParseOrNull(documents.value(history_.name, ""));
    const std::string patch = documents.value(history_.name + "@" + layer, "");
    if (!patch.empty()) value.merge_patch(ParseOrNull(patch));
    return value;
  }

  static std::string ToText(const ConfigObservation& observation) {
    return fmt::format("process {} had {} of revision {}", observation.process, observation.value,
                       observation.revision);
  }

  static ProvingOperation ProofOf(const ConfigObservation& observation) {
    return {.process = observation.process,
            .called_ns = observation.at_ns,
            .returned_ns = observation.at_ns,
            .text = fmt::format("has {} of revision {}", observation.value, observation.revision)};
  }

  void CheckValue(const ConfigObservation& observation) {
    const json value = ParseOrNull(observation.value);
    if (value != ValueInForce(observation.layer, observation.revision) &&
        value != ValueStaged(observation.layer, observation.revision)) {
      report_.Fail("config-torn",
                   fmt::format("{}\nbut then the store had {}", ToText(observation),
                               ValueInForce(observation.layer, observation.revision).dump()),
                   {ProofOf(observation)});
    }
    if (value.value("n", 0) < 0) {
      report_.Fail("config-bad", ToText(observation), {ProofOf(observation)});
    }
  }

  // At rest, the cluster must have completed, abandoned or stopped a rollout that it was given.
  void CheckHandOver() {
    if (std::ranges::none_of(history_.observations, &ConfigObservation::at_rest)) return;
    const mvccpb::KeyValue* const record =
        versions_.Get("conclave.rollout/" + stage_, last_revision_);
    const mvccpb::KeyValue* const stage = versions_.Get(stage_, last_revision_);
    if (stage != nullptr &&
        ParseOrNull(stage->value()).value("stopped", "").starts_with("the rollout of")) {
      const bool had_record =
          versions_.Get("conclave.rollout/" + stage_, stage->mod_revision() - 1) != nullptr;
      if (had_record && record == nullptr) {
        report_.Fail("config-unguarded", "no failure can abandon " + stage->value(), {});
      }
      return;
    }
    if (record == nullptr) return;
    report_.Fail(
        "config-stuck",
        fmt::format("the cluster got a rollout at {}, and has neither ended nor stopped it",
                    record->mod_revision()),
        {});
  }

  void CheckRest(const ConfigObservation& observation) {
    if (!observation.at_rest) return;
    const json last = ValueInForce(observation.layer, last_revision_);
    const bool good = last.is_object() && last.value("n", 0) >= 0;
    if (good && ParseOrNull(observation.value) == last) return;
    if (observation.has_refused && (!good || observation.processes_died)) return;
    report_.Fail("config-late",
                 fmt::format("{}\nlong after the store had {}", ToText(observation), last.dump()),
                 {ProofOf(observation)});
  }

  // The change that put the text must follow the one that its author had seen.
  void CheckChange(const ConfigPublication& publication) {
    const auto put = std::find_if(changes_.begin(), changes_.end(), [&](int64_t revision) {
      return Text(document_, revision) == publication.text;
    });
    const ProvingOperation proof{
        .process = publication.process,
        .called_ns = publication.called_ns,
        .returned_ns = publication.returned_ns,
        .text = fmt::format("publish {} over revision {}", publication.text, publication.based_on)};
    if (put == changes_.end()) {
      // A rollout may have been aborted.
      if (!publication.at_once) return;
      report_.Fail("config-lost-publish",
                   proof.text + " was acknowledged, but the document never had this text", {proof});
      return;
    }
    const int64_t before = put == changes_.begin() ? 0 : *std::prev(put);
    if (publication.based_on == 0 || before == publication.based_on) return;
    report_.Fail(
        "config-lost-change",
        fmt::format("process {} had seen the change at {} and put {} at {}, over the "
                    "change at {}",
                    publication.process, publication.based_on, publication.text, *put, before),
        {proof});
  }

  // Returns the reports of `version` as applied between the two revisions.
  std::vector<json> AppliedReports(const json& version, int64_t first, int64_t last) const {
    std::vector<json> reports;
    for (int64_t revision = first; revision <= last; ++revision) {
      for (const KvEvent& event : log_.At(revision)) {
        if (event.is_delete || !event.key.starts_with("config.seen/" + history_.name + "@"))
          continue;
        json report = ParseOrNull(event.value);
        if (report["version"] == version && report["state"] == "applied") reports.push_back(report);
      }
    }
    return reports;
  }

  // If the change completes a rollout, each text that it changes must have been applied before.
  void CheckEvidence(int64_t revision) {
    const mvccpb::KeyValue* const pair = versions_.Get(stage_, revision - 1);
    if (pair == nullptr) return;
    json stage = ParseOrNull(pair->value());
    const bool completes = Text("config.log/" + history_.name, revision) == stage["version"].dump();
    if (!completes || stage["force"] == true) return;
    std::set<std::string> applied;
    bool affected = false;
    bool checked = false;
    for (json& report : AppliedReports(stage["version"], pair->create_revision(), revision)) {
      const std::string layer =
          report["layers"].empty() ? "" : report["layers"][0].get<std::string>();  // one at most
      applied.insert({document_, document_ + "@" + layer});
      affected |= ValueInForce(layer, revision - 1) != ValueInForce(layer, revision);
      checked |= !report.contains("checked") || report["checked"] == stage["check"];
    }
    for (const KvEvent& event : log_.At(revision)) {
      if (event.key != document_ && !event.key.starts_with(document_ + "@")) continue;
      if (Text(event.key, revision - 1) == event.value || applied.contains(event.key)) continue;
      report_.Fail(
          "config-untried",
          fmt::format("a rollout changed {} at {}, but no reader of it had applied version {}",
                      event.key, revision, stage["version"].dump()),
          {});
    }
    const std::string completed = fmt::format("a rollout completed at {}, but ", revision);
    if (!affected) report_.Fail("config-unaffected", completed + "changed no tried value", {});
    if (!checked) report_.Fail("config-unchecked", completed + "had no last check", {});
  }

  const ConfigHistory& history_;
  const EventLog& log_;
  const ConfigRulesOptions& options_;
  const KeyVersions versions_;
  const int64_t last_revision_;
  const std::string document_;
  const std::string stage_;
  std::vector<int64_t> changes_;  // revisions that changed the document or a layer
  ReportDraft report_{"config-rules", "values and publications"};
};

}  // namespace

Report CheckConfigs(const ConfigHistory& history, const EventLog& log,
                    const ConfigRulesOptions& options) {
  return ConfigRules(history, log, options).Check();
}

}  // namespace conclave::checker
