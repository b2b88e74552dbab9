// Checks in small steps that a store's rows agree with each other (docs/internals/integrity.md).
// Neither checksums nor the rolling state hash notice a deleted row that has returned. Each step
// may use another view. Blocks. One thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kvstore/backup/store_view.h"
#include "kvstore/engine/engine.h"

namespace conclave::kv {

// Begins the reports of this check, by which `doctor` tells them from corrupt files.
inline constexpr std::string_view kKeysCorruptionPrefix = "the stored keys: ";

class KeyCheck {
 public:
  struct Result {
    std::string contradiction;    // if not empty, the store returns wrong results
    WriteBatch compacted;         // deletes the events that have returned after their compaction
    bool totals_checked = false;  // this step has finished the comparison with the totals
    bool awaits_removal = false;  // no step advances until a compaction has removed its events
    bool pass_ended = false;
    bool pass_complete = false;  // and all of its rows were readable
  };

  // Checks about `bytes` more. Stays at a contradiction once it has found one.
  Result Step(const StoreView& view, uint64_t bytes);
  // Abandons the pass. The next one skips the old events that this one has checked, so that their
  // check ends even if it is interrupted often.
  void Restart();

 private:
  int64_t began_at_ = 0;  // a pass ignores later revisions, or writers could outrun it
  size_t phase_ = 0;
  std::string next_;            // the row at which the phase continues, without its prefix
  std::string next_old_event_;  // the row at which the last phase begins
  bool skipped_ = false;
};

}  // namespace conclave::kv
