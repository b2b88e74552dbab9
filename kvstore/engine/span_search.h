// Finds the dead spans of many deletes on a background thread, before a request has to walk through
// them (dead_spans.h). Both functions block.
#pragma once

#include <memory>
#include <string_view>

#include "kvstore/engine/dead_spans.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/sorted_run.h"
#include "kvstore/engine/write_buffer.h"

namespace conclave::kv {

// Adds the spans that the tables will have once `sealed` is flushed, and reports those below
// `history_from` as waste. Must run before the flush, while LevelDB still stops at those rows.
void FindSpansBeforeFlush(Database database, const WriteBuffer& buffer, const SortedRun& sealed,
                          std::string_view history_from);

// Returns the spans that hold once `run` is added to the buffer. Changes nothing.
std::shared_ptr<const KnownSpans> FindSpansBeforeWrite(Database database, const WriteBuffer& buffer,
                                                       const std::shared_ptr<const SortedRun>& run);

}  // namespace conclave::kv
