#include "client/ctl/config/stored.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/schema/similar.h"
#include "client/documents/store/history.h"
#include "client/documents/text/diff.h"

namespace conclave::ctl {
namespace {

[[noreturn]] void FailToRead(const Keys& keys, const absl::Status& status) {
  if (!absl::IsPermissionDenied(status)) FailConfig(status);
  throw Failure(kError, fmt::format("cannot read {} {}: {}",
                                    keys.end().empty() ? "the key" : "the keys with the prefix",
                                    keys.first(), std::string(status.message())));
}

void AddText(KeyValue pair, config::Reading& reading) {
  if (pair.key == config::DocumentKey(reading.name)) {
    reading.document = std::move(pair);
    return;
  }
  const std::string layer = config::SplitLayer(pair.key).layer;
  reading.layers[layer] = std::move(pair);
}

}  // namespace

std::vector<KeyValue> ListStored(const Client& client, const Keys& keys, ListOptions options) {
  std::vector<KeyValue> pairs;
  Pager pager = client.ListPages(keys, options);
  while (true) {
    absl::StatusOr<std::optional<Listing>> page = pager.Next().Wait();
    if (!page.ok()) FailToRead(keys, page.status());
    if (!page->has_value()) return pairs;
    for (KeyValue& pair : (*page)->pairs) pairs.push_back(std::move(pair));
  }
}

std::map<std::string, config::Reading> ListConfigurations(const Client& client,
                                                          const std::string& prefix) {
  const std::size_t start = config::DocumentKey("").size();
  std::map<std::string, config::Reading> readings;
  for (KeyValue& pair :
       ListStored(client, Keys::Prefix(config::DocumentKey(prefix)), {.keys_only = true})) {
    const std::string name = config::SplitLayer(pair.key.substr(start)).name;
    if (!config::CheckName(name).ok()) continue;
    config::Reading& reading = readings[name];
    reading.name = name;
    AddText(std::move(pair), reading);
  }
  return readings;
}

config::Reading ReadStored(const Client& client, const std::string& name) {
  if (const absl::Status status = config::CheckName(name); !status.ok()) FailConfig(status);
  const std::vector<Keys> keys{config::DocumentKey(name), Keys::Prefix(config::LayersPrefix(name)),
                               config::SchemaKey(name), config::LogKey(name),
                               config::StageKey(name)};
  Txn txn;
  for (const Keys& each : keys) txn.Then(GetOp(each));
  absl::StatusOr<TxnResult> result = client.Commit(std::move(txn)).Wait();
  if (absl::IsPermissionDenied(result.status())) {
    for (const Keys& each : keys) {
      const absl::Status status = client.List(each, {.count_only = true}).Wait().status();
      if (!status.ok()) FailToRead(each, status);
    }
  }
  if (!result.ok()) FailConfig(result.status());
  config::Reading reading{.name = name, .revision = result->revision};
  for (OpResult& listing : result->results) {
    for (KeyValue& pair : std::get<Listing>(listing).pairs) {
      if (pair.key == config::SchemaKey(name)) {
        reading.schema = std::move(pair);
      } else if (pair.key == config::LogKey(name)) {
        reading.log = std::move(pair);
      } else if (pair.key == config::StageKey(name)) {
        reading.stage = std::move(pair);
      } else {
        AddText(std::move(pair), reading);
      }
    }
  }
  return reading;
}

ConfigLogEntry ReadVersion(const Client& client, const std::string& name, std::int64_t number) {
  const std::string key = config::LogEntryKey(name, number);
  const absl::StatusOr<std::optional<KeyValue>> pair = client.Get(key).Wait();
  if (!pair.ok()) FailToRead(key, pair.status());
  if (pair->has_value()) return config::EntryOf(**pair);
  throw Failure(kError, fmt::format("{} has no version {}", name, number),
                fmt::format("`conclavectl config history {}` lists them.", name));
}

ConfigLogEntry ReadVersionBefore(const Client& client, const std::string& name,
                                 std::int64_t present) {
  const std::vector<KeyValue> keys =
      ListStored(client, Keys::Prefix(config::LogPrefix(name)), {.keys_only = true});
  for (auto pair = keys.rbegin(); pair != keys.rend(); ++pair) {
    const std::int64_t number = config::VersionOfLogKey(pair->key);
    if (number == 0 || (present != 0 && number >= present)) continue;
    ConfigLogEntry entry = ReadVersion(client, name, number);
    if (entry.abandoned.empty()) return entry;
  }
  throw Failure(kError, name + " has no earlier version");
}

std::string NoSuchLayer(const std::string& name, const std::string& layer,
                        const ConfigTexts& documents) {
  constexpr std::size_t kListedMax = 10;
  std::vector<std::string_view> layers;
  for (const auto& [document, text] : documents) {
    if (!document.starts_with(name + "@")) continue;
    layers.push_back(std::string_view(document).substr(name.size() + 1));
  }
  std::string advice = config::SuggestionFor(layer, layers);
  if (advice.empty() && !layers.empty() && layers.size() <= kListedMax) {
    advice = fmt::format("; its layers are: {}", fmt::join(layers, ", "));
  }
  return fmt::format("{} has no layer \"{}\"{}", name, layer, advice);
}

std::string DiffTexts(const ConfigTexts& before, const std::string& before_label,
                      const ConfigTexts& after, const std::string& after_label) {
  ConfigTexts names = before;
  names.insert(after.begin(), after.end());
  std::string text;
  for (const auto& [name, unused] : names) {
    const auto old_text = before.find(name);
    const auto new_text = after.find(name);
    const bool added = old_text == before.end();
    const bool deleted = new_text == after.end();
    const std::string from = fmt::format("{} ({})", name, before_label);
    const std::string to = fmt::format("{} ({})", name, after_label);
    const std::string lines =
        config::DiffLines(added ? "" : old_text->second, deleted ? "" : new_text->second, from, to);
    // An empty text has no lines that could show its addition or deletion.
    text += lines.empty() && (added || deleted) ? fmt::format("Only in {}\n", added ? to : from)
                                                : lines;
  }
  return text;
}

}  // namespace conclave::ctl
