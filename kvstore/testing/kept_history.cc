#include "kvstore/testing/kept_history.h"

#include <fmt/format.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/past.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {
namespace {

std::string FindDeadEvent(const EngineReader& engine, int64_t compact_revision) {
  std::string dead;
  std::map<std::string, Revision, std::less<>> last;  // of each key, up to the compacted revision
  Past(&engine).ScanEvents({0, 0}, Values::kMayOmit, [&](const EventView& event) {
    const Revision at = event.record.mod;
    if (at.main > compact_revision) return false;
    const auto [before, is_first] = last.try_emplace(std::string(event.key), at);
    if (event.is_delete && at.main < compact_revision) {
      dead = fmt::format("the delete of \"{}\" at {}.{}", event.key, at.main, at.sub);
    } else if (!is_first && before->second.main < compact_revision) {
      dead = fmt::format("\"{}\" of {}.{}, which {}.{} has replaced", event.key,
                         before->second.main, before->second.sub, at.main, at.sub);
    }
    before->second = at;
    return dead.empty();
  });
  return dead;
}

// Only reads of what was before an event follow its pointer.
std::string FindDeadPointer(const EngineReader& engine, int64_t compact_revision) {
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek(std::string_view(&kPointerPrefix, 1)); it->Valid(); it->Next()) {
    const std::optional<std::string_view> prefix = ParsePointerPrefix(it->key());
    if (!prefix) break;
    const auto main = static_cast<int64_t>(LoadOrdered64(it->key().data() + prefix->size()));
    if (main > compact_revision) continue;
    return fmt::format("the pointer of \"{}\" at {}", KeyOfPointerPrefix(*prefix), main);
  }
  return {};
}

}  // namespace

std::string FindDeadEntry(const EngineReader& engine, int64_t compact_revision) {
  std::string dead = FindDeadEvent(engine, compact_revision);
  return dead.empty() ? FindDeadPointer(engine, compact_revision) : dead;
}

}  // namespace conclave::kv
