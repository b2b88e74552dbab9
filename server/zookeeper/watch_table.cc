#include "server/zookeeper/watch_table.h"

#include <algorithm>
#include <bit>

#include "kvstore/tree/layout.h"

namespace conclave::server::zookeeper {
namespace {

using kv::tree::EventType;

absl::string_view AsKey(std::string_view path) { return {path.data(), path.size()}; }

size_t BytesOfWatch(std::string_view path) { return path.size() + 128; }

WatchKinds OneShotKindsOf(EventType type) {
  if (type == EventType::kDeleted) return kDataWatch | kChildWatch;
  return type == EventType::kChildrenChanged ? kChildWatch : kDataWatch;
}

}  // namespace

void WatchTable::Add(ConnectionId connection, std::string_view path, WatchKinds kind) {
  Entry& entry = *by_path_.try_emplace(AsKey(path)).first;
  WatchKinds& kinds = entry.second[connection];
  if ((kinds & kind) != 0) return;
  if (kinds == 0) {
    Watched& watched = by_connection_[connection];
    watched.entries.insert(&entry);
    watched.bytes += BytesOfWatch(path);
    bytes_ += BytesOfWatch(path);
  }
  kinds |= kind;
  ++watches_;
  if (kind == kRecursiveWatch) ++recursive_watches_;
}

const WatchTable::Watchers* WatchTable::Find(std::string_view path) const {
  const auto found = by_path_.find(AsKey(path));
  return found == by_path_.end() ? nullptr : &found->second;
}

bool WatchTable::Has(ConnectionId connection, std::string_view path, WatchKinds kinds) const {
  const Watchers* const watchers = Find(path);
  if (watchers == nullptr) return false;
  const auto watcher = watchers->find(connection);
  return watcher != watchers->end() && (watcher->second & kinds) != 0;
}

bool WatchTable::Remove(ConnectionId connection, std::string_view path, WatchKinds kinds) {
  if (!Has(connection, path, kinds)) return false;
  const auto entry = by_path_.find(AsKey(path));
  WatchKinds& left = entry->second[connection];
  const WatchKinds removed = left & kinds;
  left ^= removed;
  watches_ -= static_cast<size_t>(std::popcount(removed));
  if ((removed & kRecursiveWatch) != 0) --recursive_watches_;
  if (left != 0) return true;
  Watched& watched = by_connection_[connection];
  watched.bytes -= BytesOfWatch(path);
  bytes_ -= BytesOfWatch(path);
  watched.entries.erase(&*entry);
  if (watched.entries.empty()) by_connection_.erase(connection);
  entry->second.erase(connection);
  if (entry->second.empty()) by_path_.erase(entry);
  return true;
}

void WatchTable::RemoveAll(ConnectionId connection) {
  const auto watched = by_connection_.find(connection);
  if (watched == by_connection_.end()) return;
  const std::vector<Entry*> entries(watched->second.entries.begin(), watched->second.entries.end());
  for (const Entry* entry : entries) Remove(connection, entry->first, kAnyWatch);
}

void WatchTable::Collect(std::string_view path, WatchKinds kinds,
                         std::vector<ConnectionId>& found) const {
  const Watchers* const watchers = Find(path);
  if (watchers == nullptr) return;
  for (const auto& [connection, its_kinds] : *watchers) {
    if ((its_kinds & kinds) != 0) found.push_back(connection);
  }
}

std::vector<ConnectionId> WatchTable::Fire(EventType type, std::string_view path) {
  std::vector<ConnectionId> found;
  const WatchKinds one_shot = OneShotKindsOf(type);
  Collect(path, one_shot | kPersistentWatch, found);
  for (const ConnectionId connection : found) Remove(connection, path, one_shot);
  if (type == EventType::kChildrenChanged || recursive_watches_ == 0) return found;
  for (;; path = kv::tree::ParentOf(path)) {
    Collect(path, kRecursiveWatch, found);
    if (path == "/") break;
  }
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

ConnectionId WatchTable::Largest() const {
  std::pair<size_t, ConnectionId> largest;
  for (const auto& [id, watched] : by_connection_) largest = std::max(largest, {watched.bytes, id});
  return largest.second;
}

size_t WatchTable::BytesOf(ConnectionId connection) const {
  const auto watched = by_connection_.find(connection);
  return watched == by_connection_.end() ? 0 : watched->second.bytes;
}

}  // namespace conclave::server::zookeeper
