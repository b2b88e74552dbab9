// The watches of one member's connections, by path.
// Watches are not replicated, and end with their connection. On the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/container/node_hash_map.h"
#include "kvstore/tree/protocol.h"

namespace conclave::server::zookeeper {

using ConnectionId = uint64_t;

// A set of these bits. The first two kinds end with their first event.
using WatchKinds = uint8_t;
inline constexpr WatchKinds kDataWatch = 1;
inline constexpr WatchKinds kChildWatch = 2;
inline constexpr WatchKinds kPersistentWatch = 4;
inline constexpr WatchKinds kRecursiveWatch = 8;
inline constexpr WatchKinds kAnyWatch = 15;

class WatchTable {
 public:
  // Sets a watch of one kind, unless it is set already.
  void Add(ConnectionId connection, std::string_view path, WatchKinds kind);
  // Return true if the connection has, or had, a watch of one of `kinds` on the path.
  bool Has(ConnectionId connection, std::string_view path, WatchKinds kinds) const;
  bool Remove(ConnectionId connection, std::string_view path, WatchKinds kinds);
  void RemoveAll(ConnectionId connection);

  // Returns the connections to notify of an event, ascending and each once. Removes the one-shot
  // watches that it fires.
  std::vector<ConnectionId> Fire(kv::tree::EventType type, std::string_view path);

  // Returns about how much memory the watches of a connection take.
  size_t BytesOf(ConnectionId connection) const;
  // Returns the connection whose watches take the most memory, or 0 if there are no watches.
  ConnectionId Largest() const;
  size_t bytes() const { return bytes_; }
  size_t watches() const { return watches_; }
  size_t paths() const { return by_path_.size(); }
  size_t connections() const { return by_connection_.size(); }

 private:
  using Watchers = absl::btree_map<ConnectionId, WatchKinds>;
  using Entry = std::pair<const std::string, Watchers>;
  struct Watched {
    absl::flat_hash_set<Entry*> entries;
    size_t bytes = 0;
  };

  const Watchers* Find(std::string_view path) const;
  // Appends the connections that have a watch of one of `kinds` on the path.
  void Collect(std::string_view path, WatchKinds kinds, std::vector<ConnectionId>& found) const;

  absl::node_hash_map<std::string, Watchers> by_path_;
  absl::flat_hash_map<ConnectionId, Watched> by_connection_;
  size_t bytes_ = 0;
  size_t watches_ = 0;
  size_t recursive_watches_ = 0;
};

}  // namespace conclave::server::zookeeper
