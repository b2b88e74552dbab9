// Iterates over the keys of a span that have history pointers (past.h), in ascending order. They
// include every key that was deleted since the last compaction.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/keys.h"

namespace conclave::kv {

class PointedKeys {
 public:
  struct Pointer {
    Revision event;
    Revision before;  // the key's previous event
  };

  PointedKeys(const EngineReader& engine, const KeySpan& span);

  // Returns the current key, or nothing at the end.
  const std::optional<std::string>& key() const { return key_; }
  // Moves to the next key.
  void Next();
  // Returns the key's oldest pointer at or after `from`. Successive calls must not go backwards.
  std::optional<Pointer> FirstFrom(Revision from);

 private:
  void AdvanceToTarget();
  void Load();

  const KeySpan span_;
  const std::unique_ptr<Iterator> it_;
  std::string prefix_;  // of the current key's rows
  std::string target_;
  std::optional<std::string> key_;
};

}  // namespace conclave::kv
