#include "client/documents/store/reading.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/seeded_bug.h"
#include "client/documents/keys.h"
#include "client/documents/murmur3.h"

namespace conclave::config {
namespace {

constexpr uint32_t kPlaces = 10'000;
// With more layers than this, one range replaces the operations for single keys.
constexpr std::size_t kNamedLayersMax = 100;

Co<absl::StatusOr<TxnResult>> GetAll(Backend& backend, const std::vector<Keys>& keys,
                                     ListOptions options = {}) {
  Txn txn;
  for (const Keys& each : keys) txn.Then(GetOp(each, options));
  return backend.Commit(std::move(txn), Backend::Retry::kSafe);
}

absl::Status ReadDenied(const Keys& keys, const absl::Status& status) {
  return absl::PermissionDeniedError(
      fmt::format("cannot read {}{}: {}; `conclavectl config grant` gives the permissions",
                  keys.end().empty() ? "the key " : "the keys with the prefix ", keys.first(),
                  std::string(status.message())));
}

// Returns `denied` with the first of the keys that the user may not read.
Co<absl::Status> NameDeniedKey(Backend& backend, std::vector<Keys> keys, absl::Status denied) {
  for (const Keys& each : keys) {
    Co<absl::StatusOr<TxnResult>> get = GetAll(backend, {each}, {.count_only = true});
    const absl::StatusOr<TxnResult> result = co_await get;
    if (absl::IsPermissionDenied(result.status())) co_return ReadDenied(each, denied);
    if (!result.ok()) break;
  }
  co_return denied;
}

Reading ReadingOf(const std::string& name, TxnResult result) {
  Reading reading{.name = name, .revision = result.revision};
  for (OpResult& listing : result.results) {
    for (KeyValue& pair : std::get<Listing>(listing).pairs) {
      const std::string key = pair.key;
      SetKey(reading, key, std::move(pair));
    }
  }
  return reading;
}

Co<absl::StatusOr<Reading>> ReadWith(Backend& backend, std::string name, std::vector<Keys> layers) {
  std::vector<Keys> keys;
  for (const auto key_of : {DocumentKey, SchemaKey, StageKey, LogKey}) {
    keys.emplace_back(key_of(name));
  }
  keys.insert(keys.end(), layers.begin(), layers.end());
  keys.emplace_back(FormatKey(name));
  Co<absl::StatusOr<TxnResult>> get = GetAll(backend, keys);
  absl::StatusOr<TxnResult> result = co_await get;
  // Roles that list the single keys of an earlier release must keep working.
  const bool format_denied = absl::IsPermissionDenied(result.status());
  if (format_denied) {
    keys.pop_back();
    Co<absl::StatusOr<TxnResult>> again = GetAll(backend, keys);
    result = co_await again;
  }
  if (absl::IsPermissionDenied(result.status())) {
    Co<absl::Status> probe = NameDeniedKey(backend, std::move(keys), result.status());
    const absl::Status denied = co_await probe;
    co_return denied;
  }
  if (!result.ok()) co_return result.status();
  Reading reading = ReadingOf(name, *std::move(result));
  reading.format_denied = format_denied;
  co_return reading;
}

}  // namespace

Co<absl::StatusOr<Reading>> Read(Backend& backend, std::string name,
                                 std::vector<std::string> layers) {
  if (layers.size() > kNamedLayersMax) return ReadAllLayers(backend, std::move(name));
  std::vector<Keys> keys;
  keys.reserve(layers.size());
  for (const std::string& layer : layers) keys.emplace_back(LayersPrefix(name) + layer);
  return ReadWith(backend, std::move(name), std::move(keys));
}

Co<absl::StatusOr<Reading>> ReadAllLayers(Backend& backend, std::string name) {
  std::vector<Keys> layers{Keys::Prefix(LayersPrefix(name))};
  return ReadWith(backend, std::move(name), std::move(layers));
}

Co<absl::StatusOr<Reading>> ReadWhole(Backend& backend, std::string name) {
  Co<absl::StatusOr<Reading>> read = ReadAllLayers(backend, name);
  absl::StatusOr<Reading> reading = co_await read;
  if (!reading.ok()) co_return reading;
  // A server reads a whole range to sort it, so the range leaves out the older entries.
  const Keys log = Keys::Prefix(LogPrefix(name));
  const std::vector<Keys> newer{Keys::Range(LogEntryKey(name, LastPublished(*reading)), log.end())};
  Co<absl::StatusOr<TxnResult>> get =
      GetAll(backend, newer, {.limit = 1, .order = Order::kByKeyDescending});
  absl::StatusOr<TxnResult> result = co_await get;
  if (absl::IsPermissionDenied(result.status())) co_return ReadDenied(log, result.status());
  if (!result.ok()) co_return result.status();
  std::vector<KeyValue>& found = std::get<Listing>(result->results.front()).pairs;
  if (!found.empty()) reading->last_entry = std::move(found.front());
  co_return reading;
}

void SetKey(Reading& reading, const std::string& key, std::optional<KeyValue> pair) {
  for (const auto& [key_of, field] : {std::pair(&DocumentKey, &reading.document),
                                      {LogKey, &reading.log},
                                      {SchemaKey, &reading.schema},
                                      {StageKey, &reading.stage},
                                      {FormatKey, &reading.format}}) {
    if (key == key_of(reading.name)) return field->swap(pair);
  }
  const std::string prefix = LayersPrefix(reading.name);
  if (!key.starts_with(prefix)) return;
  reading.layers.erase(key.substr(prefix.size()));
  if (pair.has_value()) reading.layers.emplace(key.substr(prefix.size()), *std::move(pair));
}

std::int64_t LastChange(const Reading& reading) {
  std::int64_t last = reading.document.has_value() ? reading.document->mod_revision : 0;
  for (const auto& [layer, pair] : reading.layers) last = std::max(last, pair.mod_revision);
  return last;
}

std::int64_t LastPublished(const Reading& reading) {
  if (!reading.log.has_value()) return 0;
  std::int64_t version = 0;
  const std::string& number = reading.log->value;
  std::from_chars(number.data(), number.data() + number.size(), version);
  return std::max<std::int64_t>(version, 0);
}

std::int64_t VersionInForce(const Reading& reading) {
  if (!reading.log.has_value() || !reading.document.has_value()) return 0;
  // A publish puts number and document in one transaction, whatever it changes.
  if (reading.log->mod_revision != reading.document->mod_revision) return 0;
  if (reading.log->mod_revision != LastChange(reading)) return 0;
  return LastPublished(reading);
}

std::optional<Stage> StageUnderWay(const Reading& reading) {
  if (!reading.stage.has_value()) return std::nullopt;
  const absl::StatusOr<Stage> stage = ParseStage(reading.stage->value);
  if (!stage.ok()) return std::nullopt;
  const bool unchanged = reading.document.has_value() &&
                         reading.document->mod_revision == stage->base &&
                         LastChange(reading) < reading.stage->create_revision;
  if (!unchanged && !SEEDED_BUG(kStageOutlivesItsBase)) return std::nullopt;
  return *stage;
}

ConfigLogEntry StagedEntry(const Reading& reading, const Stage& stage) {
  return {stage.version, FormatOf(reading), stage.user, stage.id};
}

ConfigTexts TextsOf(const Reading& reading) {
  ConfigTexts texts;
  if (reading.document.has_value()) texts.emplace(reading.name, reading.document->value);
  for (const auto& [layer, pair] : reading.layers) {
    texts.emplace(reading.name + "@" + layer, pair.value);
  }
  return texts;
}

std::optional<std::string> SchemaOf(const Reading& reading) {
  return reading.schema.has_value() ? std::optional(reading.schema->value) : std::nullopt;
}

std::string FormatOf(const Reading& reading) {
  return reading.format.has_value() ? reading.format->value : "";
}

absl::StatusOr<ConfigDetails> DetailsOf(const Reading& reading) {
  if (!reading.document.has_value()) {
    return absl::NotFoundError("there is no document " + reading.name);
  }
  ConfigDetails details{{.version = VersionInForce(reading),
                         .revision = LastChange(reading),
                         .documents = TextsOf(reading)},
                        FormatOf(reading)};
  details.schema = SchemaOf(reading);
  if (const std::optional<Stage> stage = StageUnderWay(reading)) details.stage = *stage;
  return details;
}

int PlaceInStage(std::string_view name, std::int64_t version, std::string_view instance) {
  return static_cast<int>(PlaceOf(fmt::format("{}@{}/{}", name, version, instance), kPlaces));
}

bool HasLabels(const Instance& instance, const ConfigLabels& wanted) {
  return std::all_of(wanted.begin(), wanted.end(), [&](const auto& label) {
    const auto found = instance.labels.find(label.first);
    return found != instance.labels.end() && found->second == label.second;
  });
}

bool TakesPart(const Instance& instance, std::string_view name, const ConfigStage& stage) {
  const std::int64_t version = SEEDED_BUG(kStagePlaceMoves) ? stage.below : stage.version.number;
  return HasLabels(instance, stage.only) &&
         PlaceInStage(name, version, instance.name) < stage.below;
}

bool TakesPart(const Instance& instance, std::string_view name, const Stage& stage) {
  if (stage.include.contains(instance.name)) return HasLabels(instance, stage.only);
  return TakesPart(instance, name, static_cast<const ConfigStage&>(stage));
}

std::optional<Texts> TextsFor(const Instance& instance, const std::vector<std::string>& layers,
                              const Reading& reading) {
  if (!reading.document.has_value()) return std::nullopt;
  Texts texts{.name = reading.name, .format = FormatOf(reading)};
  texts.schema = SchemaOf(reading);
  const std::optional<Stage> stage = StageUnderWay(reading);
  if (stage.has_value() && TakesPart(instance, reading.name, *stage)) {
    texts.version = stage->version.number;
    texts.revision = reading.stage->create_revision;
    texts.staged = true;
    const ConfigTexts& documents = stage->version.documents;
    const auto document = documents.find(reading.name);
    if (document == documents.end()) return std::nullopt;
    texts.document = document->second;
    for (const std::string& layer : layers) {
      const auto found = documents.find(reading.name + "@" + layer);
      if (found != documents.end()) texts.layers.emplace_back(layer, found->second);
    }
    return texts;
  }
  texts.document = reading.document->value;
  texts.version = VersionInForce(reading);
  texts.revision = LastChange(reading);
  for (const std::string& layer : layers) {
    const auto found = reading.layers.find(layer);
    if (found != reading.layers.end()) texts.layers.emplace_back(layer, found->second.value);
  }
  return texts;
}

}  // namespace conclave::config
