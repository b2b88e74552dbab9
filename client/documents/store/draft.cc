#include "client/documents/store/draft.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <set>
#include <utility>

#include "client/documents/check/candidate.h"
#include "client/documents/keys.h"
#include "client/documents/store/history.h"
#include "client/documents/store/version_txn.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::config {
namespace {

std::string Describe(const ConfigVersion& version) {
  std::string text = fmt::format("version {}", version.number);
  if (!version.author.empty()) text += " by " + version.author;
  if (!version.reason.empty()) text += fmt::format(" ({})", version.reason);
  return text;
}

absl::Status CheckSteps(const ConfigUpdate& update) {
  const ConfigSteps& steps = *update.change.steps;
  std::set<std::string> names;
  for (const auto& [document, text] : update.texts) names.insert(SplitLayer(document).name);
  if (names.size() != 1) {
    return absl::InvalidArgumentError("only one configuration at a time can be rolled out");
  }
  if (update.emergency || !update.schemas.empty()) {
    return absl::InvalidArgumentError(
        "an emergency change or a schema takes effect at once, and cannot have rollout stages");
  }
  const std::vector<int>& percent = steps.percent;
  const bool rising = std::is_sorted(percent.begin(), percent.end(), std::less_equal<>());
  if (percent.empty() || !rising || percent.front() < 1 || percent.back() > 100) {
    return absl::InvalidArgumentError(
        "the stages of a rollout must be increasing percentages, up to 100");
  }
  if (steps.bake.count() < 0 || steps.bake.count() > std::numeric_limits<int>::max()) {
    return absl::InvalidArgumentError("the bake time of a rollout is negative or too long");
  }
  if (steps.fail_percent < 0 || steps.fail_percent > 100) {
    return absl::InvalidArgumentError(
        "the failure threshold of a rollout must be from 0 to 100 percent");
  }
  return absl::OkStatus();
}

// Returns the document and layers after the update. They are empty if it deletes the document.
absl::StatusOr<ConfigTexts> TextsAfter(const Reading& reading, const ConfigUpdate& update) {
  const std::string& name = reading.name;
  ConfigTexts texts = TextsOf(reading);
  bool named = false;
  bool written = false;
  for (const auto& [document, text] : update.texts) {
    if (SplitLayer(document).name != name) continue;
    named = true;
    written = written || text.has_value();
    if (text.has_value()) {
      texts[document] = *text;
    } else {
      texts.erase(document);
    }
  }
  if (!named || texts.contains(name)) return texts;
  // Layers are deleted only by name, so that a deleted document takes none along by surprise.
  if (!written && texts.empty() && reading.document.has_value()) return texts;
  return absl::NotFoundError(fmt::format("there is no document {}", name));
}

// Returns true if no text gets another value, or becomes invalid, once `format` is recorded.
bool KeepMeaning(const ConfigResult& result, std::string_view format) {
  return std::ranges::all_of(result.after, [&](const auto& each) {
    const auto& [document, text] = each;
    const absl::StatusOr<Document> then = ParseDocument(document, text);
    const absl::StatusOr<Document> now = ParseDocument(document, text, format);
    return !then.ok() || (now.ok() && now->value == then->value);
  });
}

absl::StatusOr<std::string> FormatAfter(const Reading& reading, const ConfigUpdate& update,
                                        const ConfigResult& result) {
  const std::string& name = reading.name;
  const std::string recorded = reading.document.has_value() ? FormatOf(reading) : "";
  const bool staged = update.change.steps.has_value();
  const auto wanted = update.formats.find(name);
  std::string format = recorded;
  if (wanted != update.formats.end()) {
    format = wanted->second;
  } else if (recorded.empty() && !staged && result.after.contains(name) &&
             result.after != result.before) {
    // A typo must not turn a stored JSON document into opaque text.
    const bool readable =
        reading.document.has_value() && ParseDocument(name, reading.document->value).ok();
    const std::string_view inferred =
        readable ? EffectiveFormat(name, "") : InferFormat(name, result.after.at(name));
    const bool may_record = std::ranges::all_of(
        result.after, [&](const auto& each) { return MayRecordFormat(inferred, each.second); });
    if (may_record && (!reading.document.has_value() || KeepMeaning(result, inferred))) {
      format = inferred;
    }
  }
  if (format == recorded) return format;
  if (!staged && !reading.format_denied) return format;
  // Without a record, the name says the same.
  if (recorded.empty() && format == EffectiveFormat(name, "")) return recorded;
  if (staged) {
    return absl::InvalidArgumentError(fmt::format(
        "{}: a rollout cannot change the format; publish the new format without stages", name));
  }
  return absl::PermissionDeniedError(
      fmt::format("cannot record the format {}: no permission for {}", format, FormatKey(name)));
}

absl::Status Validate(VersionDraft& draft, bool show_secrets) {
  ConfigResult& result = draft.result;
  if (result.schema_changed && draft.schema.has_value()) {
    if (const std::optional<Fault> fault = FaultOfSchema(*draft.schema)) {
      return absl::InvalidArgumentError(TextOf(*fault));
    }
  }
  const bool needed = result.changed || (result.schema_changed && draft.schema.has_value());
  if (!needed || !result.after.contains(result.name)) return absl::OkStatus();
  // A rollback restores texts that were accepted before.
  const Findings findings =
      CheckCandidate({.name = result.name,
                      .documents = result.after,
                      .stored = result.restores != 0 ? result.after : result.before,
                      .format = result.format,
                      .schema = draft.schema,
                      .show_secrets = show_secrets});
  if (!findings.faults.empty()) {
    const bool by_schema = result.restores != 0 && draft.schema.has_value();
    return absl::InvalidArgumentError(
        TextOf(findings.faults) +
        (by_schema ? "\na rollback keeps the current schema: change that first" : ""));
  }
  for (const Fault& warning : findings.warnings) result.warnings.push_back(TextOf(warning));
  return absl::OkStatus();
}

// Returns a log entry for texts that were put by hand, unless the log has them already.
std::optional<ConfigLogEntry> HandWork(const Reading& reading, const std::string& time) {
  if (!reading.document.has_value() || VersionInForce(reading) != 0) return std::nullopt;
  ConfigLogEntry found{{.documents = TextsOf(reading), .time = time, .by_hand = true},
                       FormatOf(reading)};
  if (reading.last_entry.has_value()) {
    const ConfigLogEntry last = EntryOf(*reading.last_entry);
    if (last.by_hand && last.documents == found.documents) return std::nullopt;
  }
  return found;
}

// Numbers the log entries of a valid draft.
void AddEntries(const ConfigUpdate& update, const Origin& origin, VersionDraft& draft) {
  const Reading& reading = draft.reading;
  const ConfigChange& change = update.change;
  std::int64_t number = NextVersion(reading);
  if (const std::optional<Stage> stage = StageUnderWay(reading); stage && update.emergency) {
    draft.abandoned = Abandoned(
        reading, *stage, Signed(origin.restores != 0 ? "rolled back" : "emergency change", change));
    draft.result.abandoned_version = stage->version.number;
  }
  // Readers may have reported the number of any stage, also of one that a change by hand ended.
  if (reading.stage.has_value()) {
    const absl::StatusOr<Stage> stage = ParseStage(reading.stage->value);
    if (stage.ok()) number = std::max(number, stage->version.number + 1);
  }
  if (!draft.result.changed) return;
  draft.by_hand = HandWork(reading, origin.time);
  if (draft.by_hand.has_value()) draft.by_hand->number = number++;
  draft.version = ConfigLogEntry{{.number = number,
                                  .documents = draft.result.after,
                                  .author = change.author,
                                  .time = origin.time,
                                  .reason = change.reason,
                                  .restores = origin.restores},
                                 draft.result.format,
                                 origin.user,
                                 origin.id};
  draft.result.version = number;
  draft.emergency = update.emergency && origin.restores == 0;
  if (!change.steps.has_value()) return;
  draft.stage = Stage{{.version = *draft.version,
                       .base = reading.document->mod_revision,
                       .steps = change.steps->percent,
                       .bake_s = static_cast<int>(change.steps->bake.count()),
                       .fail_percent = change.steps->fail_percent,
                       .only = change.steps->only},
                      origin.user,
                      update.force,
                      {},
                      origin.id};
  draft.stage->unread = origin.unread;
}

}  // namespace

absl::Status CheckUpdate(const ConfigUpdate& update) {
  for (const auto& [document, text] : update.texts) {
    const LayerName split = SplitLayer(document);
    if (absl::Status status = CheckName(split.name); !status.ok()) return status;
    if (document == split.name) continue;
    if (split.layer.empty())
      return absl::InvalidArgumentError(document + ": the layer has no name");
    if (absl::Status status = CheckName(split.layer); !status.ok()) return status;
  }
  for (const auto& [name, schema] : update.schemas) {
    if (absl::Status status = CheckName(name); !status.ok()) return status;
  }
  for (const auto& [name, format] : update.formats) {
    if (absl::Status status = CheckName(name); !status.ok()) return status;
    // A rollback restores the absence of a record.
    if (absl::Status status = CheckFormat(format); !status.ok() && !format.empty()) return status;
  }
  if (update.texts.empty() && update.schemas.empty() && update.formats.empty()) {
    return absl::InvalidArgumentError("there is nothing to publish");
  }
  if (update.change.steps.has_value()) return CheckSteps(update);
  if (update.force) return absl::InvalidArgumentError("only a rollout can be forced");
  return absl::OkStatus();
}

absl::StatusOr<VersionDraft> MakeDraft(Reading reading, const ConfigUpdate& update,
                                       const Origin& origin) {
  const std::string& name = reading.name;
  const auto seen = update.based_on.find(name);
  const bool outdated =
      seen != update.based_on.end()
          ? seen->second != LastChange(reading)
          : update.change.based_on != 0 && update.change.based_on != LastChange(reading);
  if (outdated) return Conflict(reading);
  const auto seen_schema = update.based_on_schemas.find(name);
  if (seen_schema != update.based_on_schemas.end() && seen_schema->second != SchemaOf(reading)) {
    return absl::AbortedError(name + ": the schema has changed: review it and publish again");
  }
  // A user who may not read the format key must still write the format that readers expect.
  if (reading.format_denied && reading.last_entry.has_value()) {
    reading.format = KeyValue{.value = EntryOf(*reading.last_entry).format};
  }
  absl::StatusOr<ConfigTexts> after = TextsAfter(reading, update);
  if (!after.ok()) return after.status();
  VersionDraft draft{.result = {.name = name,
                                .version = VersionInForce(reading),
                                .before = TextsOf(reading),
                                .after = *std::move(after)}};
  ConfigResult& result = draft.result;
  absl::StatusOr<std::string> format = FormatAfter(reading, update, result);
  if (!format.ok()) return format.status();
  result.format = *std::move(format);
  result.changed = result.after != result.before ||
                   (result.after.contains(name) && result.format != FormatOf(reading));
  if (result.changed) result.restores = origin.restores;
  draft.schema = SchemaOf(reading);
  if (const auto schema = update.schemas.find(name); schema != update.schemas.end()) {
    result.schema_changed = std::exchange(draft.schema, schema->second) != schema->second;
  }
  if (const std::optional<Stage> stage = StageUnderWay(reading); stage && !update.emergency) {
    if (result.changed) return Conflict(reading);
    result.warnings.push_back(
        fmt::format("{}: the rollout of {} continues", name, Describe(stage->version)));
  }
  if (update.change.steps.has_value() && (!reading.document.has_value() || result.after.empty())) {
    return absl::InvalidArgumentError(
        fmt::format("{} is {}, so it cannot be rolled out in stages; publish it without stages",
                    name, result.after.empty() ? "deleted" : "new"));
  }
  draft.reading = std::move(reading);
  if (absl::Status status = Validate(draft, update.show_secrets); !status.ok()) return status;
  AddEntries(update, origin, draft);
  return draft;
}

void AddWrites(const VersionDraft& draft, Txn& txn) {
  const std::string& name = draft.reading.name;
  const auto log = [&](const ConfigLogEntry& entry) {
    txn.Then(PutOp(LogEntryKey(name, entry.number), ToJson(entry)));
  };
  if (draft.result.schema_changed) {
    txn.Then(draft.schema.has_value() ? PutOp(SchemaKey(name), *draft.schema)
                                      : DeleteOp(SchemaKey(name)));
  }
  if (!draft.version.has_value()) {
    if (draft.abandoned.has_value()) AddAbandonment(draft.reading, *draft.abandoned, txn);
    return;
  }
  if (draft.abandoned.has_value()) log(*draft.abandoned);
  if (draft.by_hand.has_value()) log(*draft.by_hand);
  if (draft.stage.has_value()) {
    txn.Then(PutOp(StageKey(name), ToJson(*draft.stage)));
  } else {
    AddVersion(draft.reading, *draft.version, txn, draft.emergency);
  }
}

absl::Status Conflict(const Reading& reading) {
  if (const std::optional<Stage> stage = StageUnderWay(reading)) {
    return absl::AbortedError(
        fmt::format("{}: {} is being rolled out: wait until it finishes, roll it back, or make an "
                    "emergency change",
                    reading.name, Describe(stage->version)));
  }
  if (!reading.document.has_value()) {
    return absl::AbortedError(reading.name +
                              " has been deleted: review the change and publish again");
  }
  if (const std::int64_t number = VersionInForce(reading); number != 0) {
    // The last entry may be that of a later version, or of an abandoned rollout.
    const bool known = reading.last_entry && VersionOfLogKey(reading.last_entry->key) == number;
    const ConfigVersion version =
        known ? EntryOf(*reading.last_entry) : ConfigLogEntry{{.number = number}};
    return absl::AbortedError(fmt::format("{}: {} was published first: review it and publish again",
                                          reading.name, Describe(version)));
  }
  return absl::AbortedError(
      fmt::format("{}: it was changed by hand at revision {}: review it and publish again",
                  reading.name, LastChange(reading)));
}

std::string Signed(std::string action, const ConfigChange& change) {
  if (!change.author.empty()) action += " by " + change.author;
  if (!change.reason.empty()) action += ": " + change.reason;
  return action;
}

ConfigLogEntry Abandoned(const Reading& reading, const Stage& stage, std::string reason) {
  ConfigLogEntry entry = StagedEntry(reading, stage);
  entry.abandoned = std::move(reason);
  return entry;
}

}  // namespace conclave::config
