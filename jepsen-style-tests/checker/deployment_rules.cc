#include "jepsen-style-tests/checker/deployment_rules.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "nlohmann/json.hpp"

namespace conclave::checker {
namespace {

constexpr std::size_t kMachinesBeyondStageMax = 3;

// What the log shows of the rollout.
struct RolloutTrace {
  nlohmann::json version = {};  // null if there was no stage
  int64_t began = 0;            // the revisions of the stage record's creation,
  int64_t first_stage = 0;      // and of its first stage, or 0
  std::set<std::string> first_instances = {};
  bool reader_vanished = false;
  std::string abandoned = {};  // the reason
};

RolloutTrace TraceRollout(const std::string& name, const EventLog& log,
                          const KeyVersions& versions) {
  RolloutTrace trace;
  for (int64_t revision = log.first_revision(); revision <= log.last_revision(); ++revision) {
    for (const KvEvent& event : log.At(revision)) {
      if (event.is_delete && event.key.starts_with("config.seen/" + name + "@")) {
        auto last = nlohmann::json::parse(versions.Get(event.key, revision - 1)->value());
        trace.reader_vanished |= last["version"] == trace.version && last["state"] != "left";
      } else if (!event.is_delete && event.key == "config.stage/" + name) {
        auto stage = nlohmann::json::parse(event.value);
        trace.version = stage["version"];
        trace.began = event.create_revision;
        if (trace.first_stage != 0 || stage["percent"] == 0) continue;
        trace.first_stage = revision;
        trace.first_instances = stage.value("include", std::set<std::string>());
      } else if (!event.is_delete && event.key.starts_with("config.log/" + name + "@")) {
        trace.abandoned = nlohmann::json::parse(event.value).value("abandoned", "");
      }
    }
  }
  return trace;
}

// Considers only the reports that the controller must have seen, and that have not changed since.
bool SkipsHealthCheck(const std::string& name, const RolloutTrace& trace,
                      const KeyVersions& versions) {
  const std::string prefix = "config.seen/" + name + "@";
  const std::string end = "config.seen/" + name + "A";  // follows the prefix's keys
  bool skipped = false;
  for (const mvccpb::KeyValue* pair : versions.Select(prefix, end, trace.began)) {
    if (!nlohmann::json::parse(pair->value()).value("health_check", false)) continue;
    const std::string instance = pair->key().substr(prefix.size());
    if (trace.first_instances.contains(instance.substr(0, instance.find('/')))) return false;
    if (versions.Get(pair->key(), trace.first_stage) != pair) return false;
    skipped = true;
  }
  return skipped;
}

void CheckSpread(const DeploymentHistory& history, ReportDraft& report) {
  // A deployment gives each machine a new instance, which may be the next replacement.
  if (history.deployed || history.machines == 1) return;
  if (history.reached < history.machines &&
      history.reached <= history.first_stage + kMachinesBeyondStageMax) {
    return;
  }
  report.Fail("spread", fmt::format("the bad version reached {} of {} machines", history.reached,
                                    history.machines));
}

}  // namespace

Report CheckDeployment(const DeploymentHistory& history, const EventLog& log) {
  const KeyVersions versions(log);
  const RolloutTrace trace = TraceRollout(history.name, log, versions);
  const auto* const document = versions.Get("config/" + history.name, log.last_revision());
  const auto* const stage = versions.Get("config.stage/" + history.name, log.last_revision());
  const bool in_force = document != nullptr && document->value() == history.staged_text;

  ReportDraft report("deployment-rules", "rollouts");
  if (trace.version.is_null()) {
    report.Invalidate("no rollout has begun");
  } else if (!history.deployed && SkipsHealthCheck(history.name, trace, versions)) {
    report.Fail("check-skipped",
                fmt::format("the stage at {} takes no checked instance", trace.first_stage));
  } else if (history.effect != VersionEffect::kNone) {
    if (in_force) report.Fail("bad-in-force", history.staged_text + " came into force");
    CheckSpread(history, report);
    const bool loops = history.supervised && (history.effect == VersionEffect::kExitsEarly ||
                                              history.effect == VersionEffect::kKills);
    if (loops && stage != nullptr) report.Fail("loop-endured", "still staged: " + stage->value());
  } else if (stage != nullptr) {
    report.Fail("stranded", "still staged: " + stage->value());
  } else if (!in_force && !trace.reader_vanished) {
    report.Fail("good-abandoned", trace.abandoned);
  }
  return std::move(report).Finish(1);
}

}  // namespace conclave::checker
