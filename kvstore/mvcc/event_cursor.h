// Reads history rows by revision. Keys that were written together, in one transaction or one loop,
// have consecutive events, and a step to the next row costs a fraction of a lookup. Any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/latest.h"

namespace conclave::kv {

class EventCursor {
 public:
  // Returns the row of an event, which is valid until the next call, or nullopt if it is missing.
  // All calls must pass the same engine.
  std::optional<std::string_view> Read(const EngineReader& engine, Revision event, Values values) {
    const bool follows =
        event == Revision{last_.main, last_.sub + 1} || event == Revision{last_.main + 1, 0};
    streak_ = follows ? streak_ + 1 : 0;
    last_ = event;
    SetHistoryKey(event, key_);
    if (streak_ >= kStreakMin) {
      if (it_ == nullptr) it_ = engine.NewIterator();
      streak_ > kStreakMin ? it_->Next() : it_->Seek(key_);
      if (it_->Valid() && it_->key() == key_) return RowAt(*it_, values);
      streak_ = 0;
    }
    row_ = RowOf(engine, key_, values);
    return row_;
  }

 private:
  // A seek costs more than a lookup, so it needs evidence that steps will follow.
  static constexpr int kStreakMin = 3;

  Revision last_;
  int streak_ = 0;
  std::string key_;
  std::unique_ptr<Iterator> it_;
  std::optional<std::string> row_;
};

}  // namespace conclave::kv
