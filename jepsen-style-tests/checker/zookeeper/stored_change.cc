#include "jepsen-style-tests/checker/zookeeper/stored_change.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <charconv>

namespace conclave::checker::zk {
namespace {

// Returns an empty string unless the key is `prefix` and a path at or below `root`.
std::string PathOfKey(std::string_view key, std::string_view prefix, const std::string& root) {
  if (!key.starts_with(prefix)) return "";
  std::string path(key.substr(prefix.size()));
  // A record key has two slashes before the last name.
  if (const size_t doubled = path.find("//"); doubled != path.npos) path.erase(doubled, 1);
  return path == root || path.starts_with(root + "/") ? path : "";
}

}  // namespace

int64_t SessionOfKey(std::string_view key) {
  if (!key.starts_with(kSessionKeyPrefix)) return 0;
  uint64_t session = 0;
  std::from_chars(key.data() + kSessionKeyPrefix.size(), key.data() + key.size(), session, 16);
  return static_cast<int64_t>(session);
}

StoredChange StoredChangeOf(const std::vector<KvEvent>& events, const std::string& root) {
  StoredChange change;
  int64_t changed_session = 0;
  for (const KvEvent& event : events) {
    if (const int64_t session = SessionOfKey(event.key); session != 0) {
      changed_session = session;
      change.is_last_step = event.is_delete;
    }
    if (const std::string path = PathOfKey(event.key, kDataKeyPrefix, root); !path.empty()) {
      change.footprint.data[path] = event.is_delete ? std::nullopt : std::optional(event.value);
    }
    if (const std::string path = PathOfKey(event.key, kRecordKeyPrefix, root); !path.empty()) {
      change.footprint.records[path] = event.is_delete ? std::nullopt : std::optional(event.lease);
      if (event.is_delete) change.deleted.push_back(path);
    }
  }
  if (change.is_last_step || !change.deleted.empty()) change.ended_session = changed_session;
  return change;
}

Footprint FootprintOf(const Effect& effect, const Model& model, int64_t zxid) {
  Footprint footprint;
  for (const auto& [path, after] : effect.nodes) {
    if (path == "/") continue;
    if (after) {
      footprint.records[path] = after->stat.owner;
      if (after->stat.mzxid > zxid) footprint.data[path] = after->data;
    } else if (model.Find(path, zxid) != nullptr) {
      footprint.records[path] = std::nullopt;
      footprint.data[path] = std::nullopt;
    }
  }
  return footprint;
}

std::string ToString(const Footprint& footprint) {
  std::vector<std::string> changes;
  for (const auto& [path, lease] : footprint.records) {
    changes.push_back(lease ? fmt::format("record of {} with lease {:x}", path, *lease)
                            : fmt::format("no record of {}", path));
  }
  for (const auto& [path, data] : footprint.data) {
    changes.push_back(data ? fmt::format("{} = \"{}\"", path, *data)
                           : fmt::format("no data of {}", path));
  }
  return fmt::format("{{{}}}", fmt::join(changes, ", "));
}

}  // namespace conclave::checker::zk
