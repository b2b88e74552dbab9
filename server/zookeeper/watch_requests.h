// The requests that only set, check or remove watches. Each reads its fields from `in`.
// They need only the current nodes, and no history.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/jute.h"
#include "kvstore/tree/requests.h"
#include "kvstore/tree/source.h"
#include "server/zookeeper/watch_table.h"

namespace conclave::server::zookeeper {

// Sets the watch that a read asks for, given the read's outcome.
void WatchAfterRead(const kv::tree::Request& read, kv::tree::Error outcome, ConnectionId connection,
                    WatchTable& table);

// Runs an addWatch, checkWatches or removeWatches, and appends the reply's fields to `out`.
kv::tree::Error ChangeWatch(kv::tree::Op op, kv::tree::JuteReader& in, ConnectionId connection,
                            WatchTable& table, std::string& out);

// An event that a client missed while it was disconnected. Points into the request.
struct MissedEvent {
  kv::tree::EventType type;
  std::string_view path;
};

// Runs a setWatches or setWatches2: each watch is either set again or added to `missed`. Does
// nothing if a lookup in `source` misses.
kv::tree::Error SetWatches(kv::tree::Op op, kv::tree::JuteReader& in, kv::tree::Source& source,
                           ConnectionId connection, WatchTable& table,
                           std::vector<MissedEvent>& missed);

}  // namespace conclave::server::zookeeper
