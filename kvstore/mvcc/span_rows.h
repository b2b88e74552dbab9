// Iterators over the engine rows of a span of keys. Reads of older revisions use them, on any
// thread. Callers must still check each row's key.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

// Returns an iterator at the span's first row. `set_row_key` is SetLatestKey or
// SetPointerPrefix.
inline std::unique_ptr<Iterator> SeekSpanRows(const EngineReader& engine, const KeySpan& span,
                                              void (*set_row_key)(std::string_view, std::string&)) {
  std::string begin;
  std::string end;
  set_row_key(span.begin, begin);
  if (span.single) {
    set_row_key(std::string(span.begin) + '\0', end);
  } else if (span.unbounded) {
    end.assign(1, static_cast<char>(begin.front() + 1));
  } else {
    set_row_key(span.end, end);
  }
  std::unique_ptr<Iterator> it = engine.NewIterator();
  it->SetBounds(begin, end);
  it->Seek(begin);
  return it;
}

// Returns true if `it` is at the latest record of a key that is not past `span`.
inline bool AtLatestRow(const Iterator& it, const KeySpan& span) {
  return it.Valid() && it.key().starts_with(kLatestPrefix) && !span.IsPast(it.key().substr(1));
}

}  // namespace conclave::kv
