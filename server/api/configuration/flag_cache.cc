#include "server/api/configuration/flag_cache.h"

#include <algorithm>

#include "client/documents/check/merged.h"
#include "fmt/format.h"
#include "kvstore/errors.h"

namespace conclave::server {

const absl::StatusOr<flags::FlagSet>& CachedFlags::Get() {
  if (compiled_.has_value()) return *compiled_;
  const config::Merged merged = config::Merge(std::exchange(texts_, {}));
  if (merged.faults.empty()) return compiled_.emplace(flags::FlagSet::Parse(merged.value));
  return compiled_.emplace(absl::InvalidArgumentError(config::TextOf(merged.faults.front())));
}

absl::StatusOr<std::shared_ptr<CachedFlags>> FlagCache::Find(
    config::Reading reading, const std::vector<std::string>& layers) {
  if (!reading.document.has_value()) {
    return absl::NotFoundError("there is no configuration " + reading.name);
  }
  Entry entry;
  const auto add = [&entry](const KeyValue& pair) {
    entry.sources.emplace_back(pair.key, pair.mod_revision);
    entry.bytes += pair.key.size() + pair.value.size();
  };
  for (const auto* const source : {&reading.document, &reading.schema, &reading.format}) {
    if (source->has_value()) add(**source);
  }
  for (const std::string& layer : layers) {
    const auto found = reading.layers.find(layer);
    if (found != reading.layers.end()) add(found->second);
  }
  const auto known = std::ranges::find(entries_, entry.sources, &Entry::sources);
  if (known != entries_.end()) {
    entries_.splice(entries_.begin(), entries_, known);
    return known->flags;
  }
  if (entry.bytes > kBytesMax) {
    return absl::InvalidArgumentError(
        fmt::format("the document, its layers and its schema have {} bytes; the limit is {}",
                    entry.bytes, kBytesMax));
  }
  evicted_.remove_if([](const auto& each) { return each.first.expired(); });
  size_t held = 0;
  for (const auto& [flags, bytes] : evicted_) held += bytes;
  if (held > 4 * kBytesMax) return kv::ErrTooManyRequests();
  reading.stage.reset();
  entry.flags = std::make_shared<CachedFlags>(*config::TextsFor({}, layers, reading));
  bytes_ += entry.bytes;
  entries_.push_front(std::move(entry));
  while (entries_.size() > kEntriesMax || bytes_ > kBytesMax) {
    bytes_ -= entries_.back().bytes;
    evicted_.emplace_back(entries_.back().flags, entries_.back().bytes);
    entries_.pop_back();
  }
  return entries_.front().flags;
}

}  // namespace conclave::server
