#include "client/ctl/config/stored.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "client/config/core_backend.h"
#include "client/core/runtime.h"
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

Co<absl::StatusOr<config::Reading>> ReadThrough(config::CoreBackend backend, std::string name) {
  auto read = config::ReadAllLayers(backend, std::move(name));
  auto reading = co_await read;
  co_return reading;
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
  const auto start = [name, timeout = client.timeout()](core::Core& core) {
    return ReadThrough(config::CoreBackend(&core, timeout), name);
  };
  absl::StatusOr<config::Reading> reading = client.runtime()->Run<config::Reading>(start).Wait();
  if (!reading.ok()) FailConfig(reading.status());
  return *std::move(reading);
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
