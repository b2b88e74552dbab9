#include "client/documents/store/version_txn.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/seeded_bug.h"
#include "client/documents/keys.h"
#include "client/documents/store/history.h"

namespace conclave::config {
namespace {

// A nested transaction may have as many operations as its parents leave of the 128. A rollout
// controller adds a third level for its leadership.
constexpr std::size_t kGroupSize = 60;
// etcd takes requests of 1.5 MiB. The rest is for the conditions and the encoding.
constexpr std::size_t kTxnBytesMax = 1'500'000;

void AddUnchanged(const std::string& key, const std::optional<KeyValue>& pair, Txn& txn) {
  txn.If(pair.has_value() ? Unchanged(*pair) : Absent(key));
}

Condition NotChangedSince(Keys keys, std::int64_t revision) {
  return Compare(std::move(keys), Field::kModRevision, Relation::kLess, revision + 1);
}

}  // namespace

std::int64_t NextVersion(const Reading& reading) {
  const std::int64_t last =
      reading.last_entry.has_value() ? VersionOfLogKey(reading.last_entry->key) : 0;
  return std::max(last, LastPublished(reading)) + 1;
}

void AddConditions(const Reading& reading, std::int64_t number, Txn& txn) {
  if (SEEDED_BUG(kConfigPublishedBlindly)) return;
  const std::string& name = reading.name;
  AddUnchanged(DocumentKey(name), reading.document, txn);
  AddUnchanged(SchemaKey(name), reading.schema, txn);
  AddUnchanged(StageKey(name), reading.stage, txn);
  txn.If(NotChangedSince(Keys::Prefix(LayersPrefix(name)), reading.revision));
  txn.If(Absent(LogEntryKey(name, number)));
}

bool ExactConditionsFit(std::size_t configurations, std::size_t operations) {
  constexpr std::size_t kConditionsEach = 5;
  constexpr std::size_t kFlatMax = 128;
  return configurations * kConditionsEach <= (operations <= 2 * kGroupSize ? kFlatMax : kGroupSize);
}

void AddRangeConditions(const std::vector<const Reading*>& readings, Txn& txn) {
  if (SEEDED_BUG(kConfigPublishedBlindly)) return;
  std::int64_t revision = readings.front()->revision;
  std::string end;
  for (const Reading* reading : readings) {
    revision = std::min(revision, reading->revision);
    end = std::max(end, Keys::Prefix(reading->name + "@").end());
  }
  // A range condition does not see deletions, but `config delete` also writes the format key.
  for (const auto key_of : {DocumentKey, SchemaKey, StageKey, FormatKey}) {
    txn.If(NotChangedSince(Keys::Range(key_of(readings.front()->name), key_of(end)), revision));
  }
}

void AddVersion(const Reading& reading, const ConfigLogEntry& version, Txn& txn, bool emergency) {
  const std::string& name = reading.name;
  for (const auto& [document, text] : version.documents) {
    const auto layer = reading.layers.find(SplitLayer(document).layer);
    const bool same =
        document != name && layer != reading.layers.end() && layer->second.value == text;
    if (!same) txn.Then(PutOp(DocumentKey(document), text));
  }
  for (const auto& [layer, pair] : reading.layers) {
    if (!version.documents.contains(name + "@" + layer)) txn.Then(DeleteOp(pair.key));
  }
  const bool deleted = version.documents.empty();
  if (deleted) txn.Then(DeleteOp(DocumentKey(name)));
  if (!reading.format_denied && (deleted || version.format != FormatOf(reading))) {
    txn.Then(PutOp(FormatKey(name), deleted ? "" : version.format));
  }
  txn.Then(PutOp(LogKey(name), std::to_string(version.number)));
  txn.Then(PutOp(LogEntryKey(name, version.number), ToJson(version, emergency)));
  if (version.number > kVersionsKept) {
    txn.Then(DeleteOp(
        Keys::Range(LogEntryKey(name, 0), LogEntryKey(name, version.number - kVersionsKept + 1))));
  }
  if (reading.stage.has_value()) txn.Then(DeleteOp(StageKey(name)));
}

void AddAbandonment(const Reading& reading, const ConfigLogEntry& version, Txn& txn) {
  txn.Then(PutOp(LogEntryKey(reading.name, version.number), ToJson(version)));
  txn.Then(DeleteOp(StageKey(reading.name)));
}

absl::StatusOr<Txn> FitTxn(Txn txn) {
  const std::vector<Op>& ops = txn.then_ops();
  std::size_t bytes = 0;
  for (const Op& op : ops) bytes += op.keys.first().size() + op.keys.end().size() + op.value.size();
  if (bytes > kTxnBytesMax || ops.size() > kGroupSize * kGroupSize) {
    return absl::InvalidArgumentError(fmt::format(
        "cannot publish atomically: the change writes {} keys and {} bytes with its log entries, "
        "and the limits are {} keys and {} bytes; publish fewer documents at a time",
        ops.size(), bytes, kGroupSize * kGroupSize, kTxnBytesMax));
  }
  if (ops.size() <= 2 * kGroupSize) return txn;
  Txn nested;
  for (const Condition& condition : txn.conditions()) nested.If(condition);
  for (const Op& op : txn.else_ops()) nested.Else(op);
  for (std::size_t first = 0; first < ops.size(); first += kGroupSize) {
    Txn group;
    for (std::size_t i = first; i < std::min(ops.size(), first + kGroupSize); ++i) {
      group.Then(ops[i]);
    }
    nested.Then(TxnOp(std::move(group)));
  }
  return nested;
}

}  // namespace conclave::config
