#include "client/documents/store/publisher.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "client/documents/keys.h"
#include "client/documents/store/background.h"
#include "client/documents/store/draft.h"
#include "client/documents/store/history.h"
#include "client/documents/store/version_txn.h"

namespace conclave::config {
namespace {

using Drafts = std::vector<VersionDraft>;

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

std::size_t BytesOf(const VersionDraft& draft) {
  std::size_t bytes = draft.schema.has_value() ? draft.schema->size() : 0;
  for (const auto& [name, text] : draft.result.before) bytes += name.size() + text.size();
  for (const auto& [name, text] : draft.result.after) bytes += name.size() + text.size();
  return bytes;
}

// Reads and validates every configuration of the update. Reports the validation errors of all.
Co<absl::StatusOr<Drafts>> Prepare(Backend& backend, std::shared_ptr<const ConfigUpdate> update,
                                   Origin origin) {
  Drafts drafts;
  std::string invalid;
  std::size_t bytes = 0;
  const std::set<std::string> names = NamesOf(*update);
  for (const std::string& name : names) {
    Co<absl::StatusOr<Reading>> read = ReadWhole(backend, name);
    absl::StatusOr<Reading> reading = co_await read;
    if (!reading.ok()) co_return reading.status();
    const auto draft = std::make_shared<absl::StatusOr<VersionDraft>>();
    Co<absl::Status> check =
        backend.RunInBackground([draft, update, origin, found = *std::move(reading)] {
          *draft = MakeDraft(found, *update, origin);
        });
    const absl::Status checked = co_await check;
    if (!checked.ok()) co_return checked;
    if (draft->ok()) {
      drafts.push_back(**std::move(draft));
      bytes += BytesOf(drafts.back());
      if (bytes > backend.UpdateBytesMax()) {
        co_return absl::InvalidArgumentError(fmt::format(
            "the old and new texts have more than {} bytes; publish fewer configurations at a time",
            backend.UpdateBytesMax()));
      }
    } else if (absl::IsInvalidArgument(draft->status())) {
      invalid += (invalid.empty() ? "" : "\n") + std::string(draft->status().message());
    } else {
      co_return draft->status();
    }
  }
  if (!invalid.empty()) co_return absl::InvalidArgumentError(invalid);
  co_return drafts;
}

// A key that an update writes, and the part of its value that no other update writes. It shows
// whether an attempt without an answer was committed.
struct Receipt {
  std::string key;
  std::string mark;
};

std::optional<Receipt> ReceiptOf(const Drafts& drafts) {
  for (const VersionDraft& draft : drafts) {
    if (!draft.version.has_value() || draft.version->id.empty()) continue;
    const std::string& name = draft.reading.name;
    return Receipt{draft.stage ? StageKey(name) : LogEntryKey(name, draft.version->number),
                   fmt::format(R"("id":"{}")", draft.version->id)};
  }
  return std::nullopt;
}

absl::StatusOr<Txn> TxnOf(const Drafts& drafts, Txn txn) {
  std::vector<const Reading*> readings;
  for (const VersionDraft& draft : drafts) {
    // An unchanged configuration is part of the update too: it must still be unchanged.
    readings.push_back(&draft.reading);
    AddWrites(draft, txn);
  }
  if (!ExactConditionsFit(readings.size(), txn.then_ops().size())) {
    AddRangeConditions(readings, txn);
  } else {
    for (const Reading* reading : readings) AddConditions(*reading, NextVersion(*reading), txn);
  }
  if (const std::optional<Receipt> receipt = ReceiptOf(drafts)) txn.Else(GetOp(receipt->key));
  return FitTxn(std::move(txn));
}

// Returns false if a condition failed.
Co<absl::StatusOr<bool>> CommitDrafts(Backend& backend, const Drafts& drafts, Txn txn) {
  const std::optional<Receipt> receipt = ReceiptOf(drafts);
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
  co_return !found.empty() && found.front().value.find(receipt->mark) != std::string::npos;
}

// Returns Aborted if the texts or the rollout of a draft have changed since it was read.
Co<absl::Status> FindConflict(Backend& backend, const Drafts& drafts) {
  for (const VersionDraft& draft : drafts) {
    Co<absl::StatusOr<Reading>> read = ReadWhole(backend, draft.reading.name);
    const absl::StatusOr<Reading> now = co_await read;
    if (!now.ok()) co_return now.status();
    const auto began = [](const Reading& reading) {
      return reading.stage.has_value() ? reading.stage->create_revision : 0;
    };
    // A rollout that was abandoned meanwhile is no conflict.
    if (LastChange(*now) != LastChange(draft.reading) || began(*now) > began(draft.reading)) {
      co_return Conflict(*now);
    }
  }
  co_return absl::OkStatus();
}

std::vector<ConfigResult> ResultsOf(Drafts drafts) {
  std::vector<ConfigResult> results;
  for (VersionDraft& draft : drafts) results.push_back(std::move(draft.result));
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
  const std::string reason = Signed("rolled back", change);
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
    co_return absl::AbortedError(reading.name +
                                 ": the rollout has advanced in the meantime: try again");
  }
  co_return abandoned;
}

Co<absl::StatusOr<ConfigLogEntry>> NumberedTarget(Backend& backend, std::string name,
                                                  std::int64_t version) {
  Txn txn;
  txn.Then(GetOp(LogEntryKey(name, version)));
  Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> result = co_await read;
  if (!result.ok()) co_return result.status();
  const std::vector<KeyValue>& found = std::get<Listing>(result->results.front()).pairs;
  ConfigLogEntry entry;
  if (!found.empty()) entry = EntryOf(found.front());
  if (!entry.documents.empty()) co_return entry;
  co_return absl::NotFoundError(fmt::format("{} has no version {}{}", name, version,
                                            found.empty() ? "" : " with a document"));
}

Co<absl::StatusOr<ConfigLogEntry>> PreviousTarget(Backend& backend, const Reading& reading) {
  Co<absl::StatusOr<std::vector<ConfigLogEntry>>> log =
      History(backend, reading.name, kVersionsKept);
  absl::StatusOr<std::vector<ConfigLogEntry>> entries = co_await log;
  if (!entries.ok()) co_return entries.status();
  ConfigLogEntry present;
  present.documents = TextsOf(reading);
  present.format =
      reading.format_denied && !entries->empty() ? entries->front().format : FormatOf(reading);
  Co<absl::StatusOr<ConfigLogEntry>> search = InBackground<ConfigLogEntry>(
      backend,
      [history = *std::move(entries), present,
       name = reading.name]() -> absl::StatusOr<ConfigLogEntry> {
        const ConfigLogEntry* previous = PreviousVersion(history, present);
        if (previous == nullptr) return absl::NotFoundError(name + " has no earlier version");
        // A user who has seen a rollout fail may not know that the instances have left it already.
        const auto good = std::ranges::find(history, "", &ConfigLogEntry::abandoned);
        if (good == history.begin() || good->documents != present.documents) return *previous;
        return absl::FailedPreconditionError(fmt::format(
            "cannot roll back {}: the rollout of version {} was abandoned already, and version {} "
            "is still in force; to undo that version too, roll back to version {} by its number",
            name, history.front().number, good->number, previous->number));
      });
  absl::StatusOr<ConfigLogEntry> target = co_await search;
  co_return target;
}

}  // namespace

Co<absl::StatusOr<std::vector<ConfigResult>>> Publish(Backend& backend, ConfigUpdate update,
                                                      PublishOptions options) {
  if (absl::Status status = CheckUpdate(update); !status.ok()) co_return status;
  Origin origin{.time = TimeText(backend.WallMilliseconds()),
                .restores = options.restores,
                .unread = options.unread};
  if (!update.dry_run) {
    Co<std::string> user = backend.User();
    origin.user = co_await user;
    origin.id = backend.NewUpdateId();
  }
  if (update.change.author.empty()) update.change.author = origin.user;
  const auto shared = std::make_shared<const ConfigUpdate>(std::move(update));
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    Co<absl::StatusOr<Drafts>> prepare = Prepare(backend, shared, origin);
    absl::StatusOr<Drafts> drafts = co_await prepare;
    if (!drafts.ok()) co_return drafts.status();
    absl::StatusOr<Txn> txn = TxnOf(*drafts, options.with);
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
  co_return absl::AbortedError(
      "other commands keep changing configurations during the publish: try again");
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
  Co<absl::StatusOr<ConfigLogEntry>> find =
      version == 0 ? PreviousTarget(backend, *reading) : NumberedTarget(backend, name, version);
  const absl::StatusOr<ConfigLogEntry> target = co_await find;
  if (!target.ok()) co_return target.status();
  ConfigUpdate update{
      .change = std::move(change), .dry_run = options.dry_run, .emergency = stage.has_value()};
  update.based_on[name] = LastChange(*reading);
  update.formats[name] = target->format;
  for (const auto& [layer, pair] : reading->layers) update.texts[name + "@" + layer];
  for (const auto& [document, text] : target->documents) update.texts[document] = text;
  Co<absl::StatusOr<std::vector<ConfigResult>>> publish =
      Publish(backend, std::move(update), {.restores = target->number});
  absl::StatusOr<std::vector<ConfigResult>> results = co_await publish;
  if (!results.ok()) co_return results.status();
  co_return std::move(results->front());
}

}  // namespace conclave::config
