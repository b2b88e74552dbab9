#include "client/documents/records.h"

#include <fmt/format.h>

#include <limits>
#include <stdexcept>

#include "client/documents/json_text.h"
#include "client/documents/keys.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// nlohmann/json converts a number without checking that it fits.
template <typename T>
T RecordNumber(const json& number) {
  const auto value = number.get<long double>();
  if (value < std::numeric_limits<T>::min() || value > std::numeric_limits<T>::max()) {
    throw std::out_of_range(fmt::format("the number {} is out of range", number.dump()));
  }
  return number.get<T>();
}

json JsonOf(const ConfigVersion& version) {
  json object{{"documents", version.documents},
              {"author", version.author},
              {"time", version.time},
              {"reason", version.reason}};
  if (version.restores != 0) object["restores"] = version.restores;
  if (!version.abandoned.empty()) object["abandoned"] = version.abandoned;
  if (version.by_hand) object["by_hand"] = true;
  return object;
}

ConfigVersion VersionOf(const json& object) {
  return {
      .documents = object.at("documents").get<ConfigTexts>(),
      .author = object.value("author", ""),
      .time = object.value("time", ""),
      .reason = object.value("reason", ""),
      .restores = object.contains("restores") ? RecordNumber<std::int64_t>(object["restores"]) : 0,
      .abandoned = object.value("abandoned", ""),
      .by_hand = object.value("by_hand", false)};
}

// What `read` makes of the object; its exceptions say what is missing or of another type.
template <typename T, typename Read>
absl::StatusOr<T> Parse(std::string_view what, std::string_view text, Read read) {
  try {
    return read(json::parse(text));
  } catch (const std::exception& error) {  // tidy: allow(exceptions) nlohmann/json reports so
    return absl::InvalidArgumentError(fmt::format("the {} cannot be read: {}", what, error.what()));
  }
}

}  // namespace

std::string ToJson(const ConfigLogEntry& entry, bool emergency) {
  json object = JsonOf(entry);
  if (emergency) object["emergency"] = true;
  if (!entry.format.empty()) object["format"] = entry.format;
  if (!entry.user.empty()) object["user"] = entry.user;
  if (!entry.id.empty()) object["id"] = entry.id;
  return JsonText(object);
}

std::string ToJson(const Stage& stage) {
  json object = JsonOf(stage.version);
  object.update({{"version", stage.version.number},
                 {"base", stage.base},
                 {"percent", stage.percent},
                 {"below", stage.below},
                 {"steps", stage.steps},
                 {"bake_s", stage.bake_s},
                 {"fail_percent", stage.fail_percent},
                 {"only", stage.only}});
  if (!stage.user.empty()) object["user"] = stage.user;
  if (stage.force) object["force"] = true;
  if (!stage.include.empty()) object["include"] = stage.include;
  if (!stage.id.empty()) object["id"] = stage.id;
  if (!stage.note.empty()) object["note"] = stage.note;
  if (!stage.stopped.empty()) object["stopped"] = stage.stopped;
  if (!stage.unread.empty()) object["unread"] = stage.unread;
  if (stage.check != 0) object["check"] = stage.check;
  return JsonText(object);
}

std::string ToJson(const InstanceReport& report) {
  json object{{"version", report.version}, {"state", report.state}};
  if (!report.reason.empty()) object["reason"] = report.reason;
  if (!report.labels.empty()) object["labels"] = report.labels;
  if (report.layers.has_value()) object["layers"] = *report.layers;
  if (report.shared_name) object["shared_name"] = true;
  if (report.checked.has_value()) object["checked"] = *report.checked;
  if (report.unhealthy_before) object["unhealthy_before"] = true;
  if (report.health_check) object["health_check"] = true;
  if (!report.trouble.empty()) object["trouble"] = report.trouble;
  return JsonText(object);
}

std::string ToJson(const ConfigInstance& instance) { return ToJson(InstanceReport{instance}); }

bool IsEmergencyEntry(std::string_view text) {
  const auto read = [](const json& object) { return object.value("emergency", false); };
  return Parse<bool>("log entry", text, read).value_or(false);
}

absl::StatusOr<ConfigLogEntry> ParseVersion(std::string_view text) {
  return Parse<ConfigLogEntry>("log entry", text, [](const json& object) {
    return ConfigLogEntry{VersionOf(object), object.value("format", ""), object.value("user", ""),
                          object.value("id", "")};
  });
}

absl::StatusOr<Stage> ParseStage(std::string_view text) {
  return Parse<Stage>("stage", text, [](const json& object) {
    ConfigStage stage{.version = VersionOf(object),
                      .base = RecordNumber<std::int64_t>(object.at("base")),
                      .percent = RecordNumber<int>(object.at("percent")),
                      .below = RecordNumber<int>(object.at("below")),
                      .steps = {},
                      .bake_s = RecordNumber<int>(object.at("bake_s")),
                      .fail_percent = RecordNumber<int>(object.at("fail_percent")),
                      .only = object.at("only").get<ConfigLabels>()};
    stage.version.number = RecordNumber<std::int64_t>(object.at("version"));
    for (const json& step : object.at("steps").get_ref<const json::array_t&>()) {
      stage.steps.push_back(RecordNumber<int>(step));
    }
    return Stage{std::move(stage),
                 object.value("user", ""),
                 object.value("force", false),
                 object.value("include", std::set<std::string>()),
                 object.value("id", ""),
                 object.value("note", ""),
                 object.value("stopped", ""),
                 RecordNumber<std::int64_t>(object.value("check", json(0))),
                 object.value("unread", std::set<std::string>())};
  });
}

absl::StatusOr<InstanceReport> ParseInstance(std::string_view text) {
  return Parse<InstanceReport>("report", text, [](const json& object) {
    InstanceReport report{{.version = RecordNumber<std::int64_t>(object.at("version")),
                           .state = object.at("state").get<std::string>(),
                           .reason = object.value("reason", ""),
                           .labels = object.value("labels", ConfigLabels())}};
    if (object.contains("layers")) report.layers = object["layers"].get<std::vector<std::string>>();
    report.shared_name = object.value("shared_name", false);
    if (object.contains("checked")) report.checked = RecordNumber<std::int64_t>(object["checked"]);
    report.unhealthy_before = object.value("unhealthy_before", false);
    report.health_check = object.value("health_check", false);
    report.trouble = object.value("trouble", "");
    return report;
  });
}

InstanceReport ReportOf(std::string_view name, const KeyValue& pair) {
  absl::StatusOr<InstanceReport> parsed = ParseInstance(pair.value);
  InstanceReport report;
  if (parsed.ok()) {
    report = *std::move(parsed);
  } else {
    report.reason = std::string(parsed.status().message());
  }
  report.name = InstanceOfReport(name, pair.key);
  return report;
}

}  // namespace conclave::config
