#include "client/config/reading_watch.h"

#include <optional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/core/wire.h"
#include "client/documents/keys.h"

namespace conclave::config {

// The server omits the progress notification while any watch of the stream is behind.
constexpr Duration kProgressWait = Milliseconds(500);

std::unique_ptr<core::KeyWatch> WatchReading(core::Core& core, const Reading& reading,
                                             const std::vector<std::string>& layers,
                                             core::Signal& changed) {
  const std::string& name = reading.name;
  std::vector<Keys> keys{DocumentKey(name), SchemaKey(name), StageKey(name)};
  for (const std::string& layer : layers) keys.emplace_back(LayersPrefix(name) + layer);
  if (!reading.format_denied) keys.insert(keys.end(), {LogKey(name), FormatKey(name)});
  return std::make_unique<core::KeyWatch>(
      &core, keys, reading.revision, &changed,
      reading.format_denied ? core::KeyEvents::kAll : core::KeyEvents::kKept);
}

Co<bool> ApplyEvents(core::Core& core, core::KeyWatch& watch, core::Signal& changed,
                     Reading& reading) {
  if (watch.newest() <= reading.revision) co_return false;
  if (!SEEDED_BUG(kConfigEventsInParts)) {
    const Instant end = core.lane().Now() + kProgressWait;
    while (watch.completes_soon() && core.lane().Now() < end) co_await changed.WaitUntil(end);
    if (!watch.complete()) co_return false;
  }
  for (auto& [key, event] : watch.TakeEvents()) {
    if (event.kv().mod_revision() <= reading.revision) continue;
    std::optional<KeyValue> pair;
    if (event.type() == wire::Event::PUT) pair = core::PairOf(std::move(*event.mutable_kv()));
    SetKey(reading, key, std::move(pair));
  }
  reading.revision = watch.newest();
  // Events can be old, and the rollout may have been abandoned since.
  co_return !reading.stage.has_value();
}

}  // namespace conclave::config
