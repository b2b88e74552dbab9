// Iterates over LevelDB's tables. LevelDB skips tombstones inside one call and accepts no bound, so
// this iterator measures each call, records a costly one as a dead span (dead_spans.h), and avoids
// the known spans.
#pragma once

#include <cstddef>
#include <memory>

#include "kvstore/engine/engine.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/write_buffer.h"
#include "leveldb/cache.h"
#include "leveldb/comparator.h"

namespace conclave::kv {

// Returns LevelDB's bytewise order, with each comparison counted in engine_steps.
std::unique_ptr<const leveldb::Comparator> NewCountingComparator();
// Returns an LRU cache of blocks, with each lookup counted in engine_steps.
std::unique_ptr<leveldb::Cache> NewCountingCache(size_t bytes);

// Returns an iterator over the tables, of the newest state if `state` is null. It may omit rows
// that `above` hides. `above` must have been taken before the state.
std::unique_ptr<Iterator> NewTableIterator(Database database, TableState* state,
                                           const WriteBuffer::Runs& above);

}  // namespace conclave::kv
