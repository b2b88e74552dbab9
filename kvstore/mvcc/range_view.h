// A range of the state at one revision, read piece by piece (range_piece.h): what it costs in
// memory is what a piece has, however much the whole is. The reading can go on in another view of
// the engine later, out of history if newer revisions have come. Made on the apply lane; read on
// any lanes, on several at a time unless it is of a single key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/mvcc/range_piece.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

// What an answer comes to, so that it can begin before it is read.
struct RangeTotal {
  Totals listed;
  int64_t count = 0;         // RangeResponse.count
  std::string end_key = {};  // the limit leaves out this key and those past it; empty: none
};

class RangeView {
 public:
  // Between drains, of a valid request, whose order is not looked at. `progress.revision`, or else
  // the request's, must be readable. Whoever reads with another progress than this one's must have
  // it from a view of the same range and revision. The engine must outlive the view.
  // `needs_total`: Total will be asked.
  RangeView(const KeySpace& keys, const etcdserverpb::RangeRequest& request,
            const RangeProgress& progress, bool needs_total);

  // Where the reading begins: `progress` as it was given, with its revisions.
  const RangeProgress& start() const { return start_; }

  // As ReadPiece.
  RangePiece Read(const RangeProgress& from, const RangePieceBounds& bounds) const;
  // Nothing if only reading would tell: with filters, of keys alone, or of the past. Looks at some
  // two thousand keys at most.
  std::optional<RangeTotal> Total() const;

 private:
  void Scan(const KeySpan& span, Values values, VisitRecord visit) const;
  int64_t Count() const;
  std::optional<RangeTotal> TotalToLimit(int64_t count) const;

  const etcdserverpb::RangeRequest request_;  // its revision is the pinned one
  const int64_t current_;                     // the newest revision in the view
  RangeProgress start_;
  // Of the keys that live in the view, if needed.
  const std::optional<KeyTotals::Parts> parts_;
  const std::optional<KeyTotals::Cut> cut_;
  const std::shared_ptr<CountCache> past_counts_;
  const std::unique_ptr<EngineView> view_;
  const Drain nothing_{};
  const Latest latest_;
  const Past past_;
};

}  // namespace conclave::kv
