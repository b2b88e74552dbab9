#include "client/config/store/publisher.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "client/config/keys.h"
#include "client/config/store/draft.h"
#include "client/config/store/history.h"
#include "client/config/store/version_txn.h"

namespace conclave::config {
namespace {

using Drafts = std::vector<Draft>;

// How often an update is retried after conflicts with configurations that it does not name.
constexpr int kAttemptsMax = 10;

std::string TimeText(std::int64_t wall_ms) {
  const std::time_t seconds = wall_ms / 1000;
  return fmt::format("{:%FT%TZ}", fmt::gmtime(seconds));
}

std::set<std::string> NamesOf(const ConfigUpdate& update) {
  std::set<std::string> names;
  for (const auto& [document, text] : update.texts) names.insert(SplitLayer(document).name);
  for (const auto& [name, schema] : update.schemas) names.insert(name);
  for (const auto& [name, format] : update.formats) names.insert(name);
  return names;
}

// Reads and validates every configuration of the update. Reports the validation errors of all.
Co<absl::StatusOr<Drafts>> Prepare(Backend& backend, std::shared_ptr<const ConfigUpdate> update,
                                   Origin origin) {
  Drafts drafts;
  std::string invalid;
  const std::set<std::string> names = NamesOf(*update);
  for (const std::string& name : names) {
    Co<absl::StatusOr<Reading>> read = ReadWhole(backend, name);
    absl::StatusOr<Reading> reading = co_await read;
    if (!reading.ok()) co_return reading.status();
    const auto draft = std::make_shared<absl::StatusOr<Draft>>();
    Co<absl::Status> check =
        backend.RunInBackground([draft, update, origin, found = *std::move(reading)] {
          *draft = MakeDraft(found, *update, origin);
        });
    const absl::Status checked = co_await check;
    if (!checked.ok()) co_return checked;
    if (draft->ok()) {
      drafts.push_back(**std::move(draft));
    } else if (absl::IsInvalidArgument(draft->status())) {
      invalid += (invalid.empty() ? "" : "\n") + std::string(draft->status().message());
    } else {
      co_return draft->status();
    }
  }
  if (!invalid.empty()) co_return absl::InvalidArgumentError(invalid);
  co_return drafts;
}

// Returns the pair that only this update writes, if it creates a version. It shows whether an
// attempt without an answer was committed.
std::optional<KeyValue> Receipt(const Drafts& drafts) {
  for (const Draft& draft : drafts) {
    const std::string& name = draft.reading.name;
    if (draft.stage.has_value()) {
      return KeyValue{.key = StageKey(name), .value = ToJson(*draft.stage)};
    }
    if (draft.version.has_value()) {
      return KeyValue{.key = LogEntryKey(name, draft.version->number),
                      .value = ToJson(*draft.version)};
    }
  }
  return std::nullopt;
}

absl::StatusOr<Txn> TxnOf(const Drafts& drafts) {
  Txn txn;
  std::vector<const Reading*> readings;
  for (const Draft& draft : drafts) {
    if (Writes(draft)) readings.push_back(&draft.reading);
    AddWrites(draft, txn);
  }
  if (readings.size() > kExactConditionsMax) {
    AddRangeConditions(readings, txn);
  } else {
    for (const Reading* reading : readings) AddConditions(*reading, NextVersion(*reading), txn);
  }
  if (const std::optional<KeyValue> receipt = Receipt(drafts)) txn.Else(GetOp(receipt->key));
  return FitTxn(std::move(txn));
}

// Returns false if a condition failed.
Co<absl::StatusOr<bool>> CommitDrafts(Backend& backend, const Drafts& drafts, Txn txn) {
  const std::optional<KeyValue> receipt = Receipt(drafts);
  Co<absl::StatusOr<TxnResult>> commit = backend.Commit(
      std::move(txn), receipt.has_value() ? Backend::Retry::kSafe : Backend::Retry::kExactlyOnce);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (absl::IsPermissionDenied(result.status())) {
    co_return absl::PermissionDeniedError(fmt::format(
        "cannot change {}: {}; `conclavectl config grant NAME --writer ROLE` gives the permissions",
        drafts.size() == 1 ? drafts.front().reading.name : "these configurations",
        std::string(result.status().message())));
  }
  if (!result.ok()) co_return result.status();
  if (result->succeeded || !receipt.has_value()) co_return result->succeeded;
  const std::vector<KeyValue>& found = std::get<Listing>(result->results.front()).pairs;
  co_return !found.empty() && found.front().value == receipt->value;
}

// Returns Aborted if the texts or the rollout of a draft have changed since it was read.
Co<absl::Status> FindConflict(Backend& backend, const Drafts& drafts) {
  for (const Draft& draft : drafts) {
    if (!Writes(draft)) continue;
    Co<absl::StatusOr<Reading>> read = ReadWhole(backend, draft.reading.name);
    const absl::StatusOr<Reading> now = co_await read;
    if (!now.ok()) co_return now.status();
    const auto began = [](const Reading& reading) {
      return reading.stage.has_value() ? reading.stage->create_revision : 0;
    };
    if (LastChange(*now) != LastChange(draft.reading) || began(*now) != began(draft.reading)) {
      co_return Conflict(*now);
    }
  }
  co_return absl::OkStatus();
}

std::vector<ConfigResult> ResultsOf(Drafts drafts) {
  std::vector<ConfigResult> results;
  for (Draft& draft : drafts) results.push_back(std::move(draft.result));
  return results;
}

// Ends a rollout without a new version.
Co<absl::StatusOr<ConfigResult>> AbandonRollout(Backend& backend, Reading reading, Stage stage,
                                                ConfigChange change, bool dry_run) {
  ConfigResult abandoned{.name = reading.name,
                         .version = VersionInForce(reading),
                         .before = TextsOf(reading),
                         .after = TextsOf(reading),
                         .format = FormatOf(reading),
                         .abandoned_version = stage.version.number};
  if (dry_run) co_return abandoned;
  if (change.author.empty()) {
    Co<std::string> user = backend.User();
    change.author = co_await user;
  }
  const std::string reason = fmt::format("rolled back by {}: {}", change.author, change.reason);
  Txn txn;
  txn.If(Compare(StageKey(reading.name), Field::kCreateRevision, Relation::kEqual,
                 reading.stage->create_revision));
  txn.If(Absent(LogEntryKey(reading.name, stage.version.number)));
  AddAbandonment(reading, Abandoned(reading, stage, reason), txn);
  Co<absl::StatusOr<TxnResult>> commit =
      backend.Commit(std::move(txn), Backend::Retry::kExactlyOnce);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (!result->succeeded) {
    co_return absl::AbortedError(reading.name + ": the roll-out has moved on meanwhile: try again");
  }
  co_return abandoned;
}

absl::StatusOr<const ConfigLogEntry*> RollbackTarget(const std::vector<ConfigLogEntry>& history,
                                                     const Reading& reading, std::int64_t version) {
  if (version == 0) {
    const ConfigLogEntry* previous = PreviousVersion(history, TextsOf(reading));
    if (previous != nullptr) return previous;
    return absl::NotFoundError(fmt::format("{} has no earlier version", reading.name));
  }
  const auto found = std::ranges::find(history, version, &ConfigLogEntry::number);
  if (found != history.end() && !found->documents.empty()) return &*found;
  return absl::NotFoundError(fmt::format("{} has no version {}{}", reading.name, version,
                                         found == history.end() ? "" : " with a document"));
}

}  // namespace

Co<absl::StatusOr<std::vector<ConfigResult>>> Publish(Backend& backend, ConfigUpdate update,
                                                      std::int64_t restores) {
  if (absl::Status status = CheckUpdate(update); !status.ok()) co_return status;
  Origin origin{.time = TimeText(backend.WallMilliseconds()), .restores = restores};
  if (!update.dry_run) {
    Co<std::string> user = backend.User();
    origin.user = co_await user;
  }
  if (update.change.author.empty()) update.change.author = origin.user;
  const auto shared = std::make_shared<const ConfigUpdate>(std::move(update));
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    Co<absl::StatusOr<Drafts>> prepare = Prepare(backend, shared, origin);
    absl::StatusOr<Drafts> drafts = co_await prepare;
    if (!drafts.ok()) co_return drafts.status();
    absl::StatusOr<Txn> txn = TxnOf(*drafts);
    if (!txn.ok()) co_return txn.status();
    if (shared->dry_run || txn->then_ops().empty()) co_return ResultsOf(*std::move(drafts));
    Co<absl::StatusOr<bool>> commit = CommitDrafts(backend, *drafts, *std::move(txn));
    const absl::StatusOr<bool> committed = co_await commit;
    if (!committed.ok()) co_return committed.status();
    if (*committed) co_return ResultsOf(*std::move(drafts));
    Co<absl::Status> find = FindConflict(backend, *drafts);
    const absl::Status conflict = co_await find;
    if (!conflict.ok()) co_return conflict;
  }
  co_return absl::AbortedError("other configurations keep changing during the publish: try again");
}

Co<absl::StatusOr<ConfigResult>> Rollback(Backend& backend, std::string name, std::int64_t version,
                                          ConfigChange change, RollbackOptions options) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<Reading>> read = ReadAllLayers(backend, name);
  const absl::StatusOr<Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  if (change.based_on != 0 && change.based_on != LastChange(*reading)) co_return Conflict(*reading);
  const std::optional<Stage> stage = StageUnderWay(*reading);
  if (options.abandon != 0 && (!stage.has_value() || stage->version.number != options.abandon)) {
    co_return absl::AbortedError(
        fmt::format("{}: version {} is not being rolled out", name, options.abandon));
  }
  if (stage.has_value() && version == 0) {
    Co<absl::StatusOr<ConfigResult>> abandon =
        AbandonRollout(backend, *reading, *stage, std::move(change), options.dry_run);
    absl::StatusOr<ConfigResult> abandoned = co_await abandon;
    co_return abandoned;
  }
  Co<absl::StatusOr<std::vector<ConfigLogEntry>>> log = History(backend, name, kVersionsKept);
  const absl::StatusOr<std::vector<ConfigLogEntry>> history = co_await log;
  if (!history.ok()) co_return history.status();
  const absl::StatusOr<const ConfigLogEntry*> target = RollbackTarget(*history, *reading, version);
  if (!target.ok()) co_return target.status();
  ConfigUpdate update{
      .change = std::move(change), .dry_run = options.dry_run, .emergency = stage.has_value()};
  update.based_on[name] = LastChange(*reading);
  update.formats[name] = (*target)->format;
  for (const auto& [layer, pair] : reading->layers) update.texts[name + "@" + layer];
  for (const auto& [document, text] : (*target)->documents) update.texts[document] = text;
  Co<absl::StatusOr<std::vector<ConfigResult>>> publish =
      Publish(backend, std::move(update), (*target)->number);
  absl::StatusOr<std::vector<ConfigResult>> results = co_await publish;
  if (!results.ok()) co_return results.status();
  co_return std::move(results->front());
}

}  // namespace conclave::config
