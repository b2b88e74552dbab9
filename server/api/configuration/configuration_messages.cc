#include "server/api/configuration/configuration_methods.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "fmt/format.h"

namespace conclave::server {

namespace {

using config::ValidUtf8;
using TextMap = google::protobuf::Map<std::string, std::string>;
using NameList = google::protobuf::RepeatedPtrField<std::string>;

// A publish holds the texts of all of them in memory.
constexpr size_t kConfigurationsPerPublishMax = 100;

void CopyTexts(const std::map<std::string, std::string>& from, TextMap& to) {
  for (const auto& [name, text] : from) to[ValidUtf8(name)] = ValidUtf8(text);
}

absl::Status AddChanges(const TextMap& written, const NameList& deleted,
                        std::map<std::string, std::optional<std::string>>& changes) {
  for (const auto& [name, text] : written) changes[name] = text;
  for (const std::string& name : deleted) {
    if (changes[name].has_value()) {
      return absl::InvalidArgumentError(fmt::format("cannot both write and delete {}", name));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<ConfigSteps> StepsOf(const conclavepb::ConfigurationRollout& rollout) {
  ConfigSteps steps{.only = {rollout.only().begin(), rollout.only().end()}};
  if (rollout.percent_size() > 0) {
    steps.percent.assign(rollout.percent().begin(), rollout.percent().end());
  }
  if (rollout.has_bake_seconds()) steps.bake = std::chrono::seconds(rollout.bake_seconds());
  if (rollout.has_fail_percent()) steps.fail_percent = rollout.fail_percent();
  if (rollout.bake_seconds() < 0) {
    return absl::InvalidArgumentError("bake_seconds must not be negative");
  }
  if (steps.fail_percent < 0 || steps.fail_percent > 100) {
    return absl::InvalidArgumentError("fail_percent must be between 0 and 100");
  }
  return steps;
}

absl::Status CheckUpdatedNames(const ConfigUpdate& update) {
  std::set<std::string> names;
  for (const auto& [document, text] : update.texts) {
    names.insert(document.substr(0, document.find('@')));
  }
  for (const auto& [name, schema] : update.schemas) names.insert(name);
  for (const auto& [name, format] : update.formats) names.insert(name);
  if (names.size() > kConfigurationsPerPublishMax) {
    return absl::InvalidArgumentError(
        fmt::format("the request changes {} configurations; the limit is {}", names.size(),
                    kConfigurationsPerPublishMax));
  }
  for (const auto& [name, revision] : update.based_on) {
    if (names.contains(name)) continue;
    return absl::InvalidArgumentError(
        fmt::format("based_on names {}, but the request does not change that configuration", name));
  }
  return absl::OkStatus();
}

conclavepb::ConfigurationStage StageMessage(const config::Stage& stage, const std::string& format,
                                            bool with_documents) {
  conclavepb::ConfigurationStage message;
  *message.mutable_version() =
      ToMessage(ConfigLogEntry{stage.version, format, stage.user}, with_documents);
  message.set_percent(stage.percent);
  conclavepb::ConfigurationRollout& rollout = *message.mutable_rollout();
  rollout.mutable_percent()->Add(stage.steps.begin(), stage.steps.end());
  rollout.set_bake_seconds(stage.bake_s);
  rollout.set_fail_percent(stage.fail_percent);
  CopyTexts(stage.only, *rollout.mutable_only());
  rollout.set_force(stage.force);
  return message;
}

}  // namespace

absl::StatusOr<ConfigUpdate> UpdateOf(const conclavepb::ConfigurationPublishRequest& request) {
  ConfigUpdate update{.formats = {request.formats().begin(), request.formats().end()},
                      .based_on = {request.based_on().begin(), request.based_on().end()},
                      .change = {.author = request.author(), .reason = request.reason()},
                      .dry_run = request.dry_run(),
                      .emergency = request.emergency(),
                      .force = request.rollout().force()};
  absl::Status status = AddChanges(request.texts(), request.delete_texts(), update.texts);
  if (status.ok()) status = AddChanges(request.schemas(), request.delete_schemas(), update.schemas);
  if (status.ok()) status = CheckUpdatedNames(update);
  if (!status.ok()) return status;
  if (request.has_rollout()) {
    absl::StatusOr<ConfigSteps> steps = StepsOf(request.rollout());
    if (!steps.ok()) return steps.status();
    update.change.steps = *std::move(steps);
  }
  return update;
}

conclavepb::ConfigurationFault ToMessage(const config::Fault& fault) {
  conclavepb::ConfigurationFault message;
  message.set_document(ValidUtf8(fault.document));
  message.set_line(static_cast<uint32_t>(config::LineOf(fault)));
  message.set_pointer(ValidUtf8(fault.pointer));
  message.set_message(ValidUtf8(fault.message));
  return message;
}

conclavepb::ConfigurationVersion ToMessage(const ConfigLogEntry& entry, bool with_documents) {
  conclavepb::ConfigurationVersion message;
  message.set_number(entry.number);
  if (with_documents) CopyTexts(entry.documents, *message.mutable_documents());
  message.set_format(ValidUtf8(entry.format));
  message.set_author(entry.author);
  message.set_user(entry.user);
  message.set_time(entry.time);
  message.set_reason(ValidUtf8(entry.reason));  // may be a parser's error
  message.set_restores(entry.restores);
  message.set_abandoned(entry.abandoned);
  message.set_by_hand(entry.by_hand);
  // An entry that cannot be parsed has no time.
  message.set_deleted(entry.documents.empty() && !entry.time.empty());
  return message;
}

conclavepb::ConfigurationResult ToMessage(const ConfigResult& result, bool with_documents) {
  conclavepb::ConfigurationResult message;
  message.set_name(result.name);
  message.set_version(result.version);
  message.set_changed(result.changed);
  message.set_schema_changed(result.schema_changed);
  message.set_format(ValidUtf8(result.format));
  message.set_restores(result.restores);
  message.set_abandoned_version(result.abandoned_version);
  for (const std::string& warning : result.warnings) message.add_warnings(ValidUtf8(warning));
  if (with_documents) {
    CopyTexts(result.before, *message.mutable_before());
    CopyTexts(result.after, *message.mutable_after());
  }
  return message;
}

conclavepb::ConfigurationGetResponse ToMessage(const config::Reading& reading,
                                               const config::Preview& preview) {
  conclavepb::ConfigurationGetResponse message;
  message.set_value(preview.value);
  for (const config::Fault& warning : preview.findings.warnings) {
    message.add_warnings(ValidUtf8(config::TextOf(warning)));
  }
  message.set_version(config::VersionInForce(reading));
  message.set_revision(config::LastChange(reading));
  message.set_format(ValidUtf8(config::FormatOf(reading)));
  for (const auto& [name, text] : config::TextsOf(reading)) {
    const std::string& sent = (*message.mutable_documents())[ValidUtf8(name)] = ValidUtf8(text);
    if (sent != text) message.add_not_utf8(ValidUtf8(name));
  }
  if (reading.schema.has_value()) message.set_schema(ValidUtf8(reading.schema->value));
  if (const std::optional<config::Stage> stage = config::StageUnderWay(reading)) {
    *message.mutable_stage() = StageMessage(*stage, message.format(), /*with_documents=*/true);
  }
  return message;
}

conclavepb::ConfigurationListResponse ToMessage(const config::Summaries& summaries) {
  conclavepb::ConfigurationListResponse message;
  message.set_more(summaries.more);
  for (const config::Summary& summary : summaries.configurations) {
    conclavepb::ConfigurationSummary& added = *message.add_configurations();
    added.set_name(ValidUtf8(summary.name));
    added.set_version(summary.version);
    added.set_revision(summary.revision);
    added.set_format(ValidUtf8(summary.format));
    if (summary.stage.has_value()) {
      *added.mutable_stage() =
          StageMessage(*summary.stage, summary.format, /*with_documents=*/false);
    }
    added.set_instances(summary.instances);
    added.set_failing(summary.failing);
    added.set_more_instances(summary.more_instances);
  }
  return message;
}

conclavepb::ConfigurationInstancesResponse ToMessage(const config::Reports& reports) {
  conclavepb::ConfigurationInstancesResponse message;
  message.set_count(reports.count);
  message.set_conducted(reports.conducted);
  for (const config::InstanceReport& report : reports.instances) {
    conclavepb::ConfigurationInstance& added = *message.add_instances();
    added.set_name(ValidUtf8(report.name));
    added.set_version(report.version);
    added.set_state(report.state);
    added.set_reason(ValidUtf8(report.reason));
    CopyTexts(report.labels, *added.mutable_labels());
    added.set_health_check(report.health_check);
    added.set_trouble(ValidUtf8(report.trouble));
    if (!report.layers.has_value()) continue;
    for (const std::string& layer : *report.layers) added.add_layers(layer);
  }
  return message;
}

}  // namespace conclave::server
