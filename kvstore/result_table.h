// The results of the newest writes that came with a request id (request_identity.h): a write that
// comes again gets the result of the first one and changes nothing (api.md).
// Replicated: entries in the order of the log decide what is in it and what has gone, with no
// clock, so all members agree. Rows are written in one batch with what their entry has changed;
// what is kept in memory is bounded by a drain and some read ahead, and nothing is loaded at start.
// Part of MvccStore; apply lane.
//
// In the engine (numbers little-endian where nothing else is said):
//
//   q <name>                a result: index of its entry (8), fingerprint (8), kind (1; plus 128 if
//                           it has an owner), code (1), the size of the owner's name (varint) and
//                           that name if it has one, and the response if the code is OK, else the
//                           error's text
//   o <index, big-endian>   the order of results: what the result counts (4), its name
//   m/results               how many (8), what they count (8), the oldest index that is kept (8)
//
// The name of a result is its request id. If another user owns that row, it is "<id> <user>": no id
// has a space. A retry therefore finds its result even if authentication was switched in between.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "kvstore/command.h"
#include "kvstore/engine/engine.h"
#include "kvstore/store.h"

namespace conclave::kv {

class ResultTable {
 public:
  explicit ResultTable(const ResultTableOptions& options) : options_(options) {}

  // Stands on this engine from now on, which must outlive it. DataLoss if what it holds is damaged.
  absl::Status Load(const Engine* engine);

  // Where the result of a request is stored, or will be.
  struct Slot {
    std::string name;
    std::optional<std::string_view> user;
    std::optional<std::string> row;  // nullopt: the request is new
  };
  // Returns the slot of `id` for `user`, who sees no row of another user. A row without an owner is
  // visible to all, and a request without a user sees the row of any owner. Fatal if a row is
  // damaged.
  Slot Locate(std::string_view id, std::optional<std::string_view> user) const;

  // Returns the result in a slot that has a row, without the response unless `want_response`, or
  // ErrRequestIdReused if it is the result of another request.
  static ApplyResult Repeat(const Slot& slot, const Command& command, bool want_response);

  // The command at `index`, whose slot is empty, came to `result`, with its response. Takes the
  // oldest results out while there are more than the bounds allow. Returns the new row: together
  // with `index` it decides all that changes here. Good until the next call.
  std::string_view Keep(const Slot& slot, uint64_t index, const Command& command,
                        const ApplyResult& result, WriteBatch& batch);

  // Of the rows that the engine does not hold yet.
  size_t unwritten_bytes() const { return unwritten_bytes_; }
  // Completes the batch of a drain; the engine has it before anything else is asked for.
  void FinishBatch(WriteBatch& batch);

  uint64_t count() const { return count_; }

 private:
  // One row of the order.
  struct Place {
    uint64_t index = 0;
    uint64_t bytes = 0;
    std::string id;
  };

  std::optional<std::string> RowOf(std::string_view id) const;
  void EvictOldest(WriteBatch& batch);
  Place TakeOldest();
  void ReadOldest();

  ResultTableOptions options_;
  const Engine* engine_ = nullptr;
  uint64_t count_ = 0;
  uint64_t bytes_ = 0;
  // Results of earlier entries have gone, whatever the engine still holds.
  uint64_t first_index_ = 0;
  bool changed_ = false;      // since the last FinishBatch
  std::deque<Place> oldest_;  // the oldest places in the engine, read ahead

  // Of this drain.
  absl::btree_map<std::string, std::string, std::less<>> unwritten_;  // rows, by id
  std::deque<Place> unwritten_places_;
  size_t unwritten_bytes_ = 0;

  std::string row_;  // scratch
};

}  // namespace conclave::kv
