// The results of a range, in the order of their keys, encoded straight from the records as they are
// read. How far the reading has come is a value outside, so that a long range is read piece by
// piece (range_view.h); a short one is a single piece. Any lane that may read what it is given.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

// How far the reading of a range has come.
struct RangeProgress {
  int64_t revision = 0;         // whose state it is; 0 before the first view
  int64_t header_revision = 0;  // the newest one when the reading began
  std::string next_key;         // the first that was not looked at; empty: none was
  int64_t met = 0;              // keys looked at
  int64_t taken = 0;            // of these, in the pieces so far
  bool more = false;            // the limit has left some out
};

struct RangePieceBounds {
  size_t keys_max = 0;       // results; at least one is read
  size_t bytes_max = 0;      // the piece ends with the result that reaches so many encoded bytes
  bool measure = false;      // only count what the results would take up
  std::string end_key = {};  // the piece ends before this one at the latest; empty: with the range
};

struct RangePiece {
  std::string kvs;       // encoded elements of RangeResponse.kvs; empty if it only measures
  uint64_t bytes = 0;    // of them
  uint64_t keys = 0;     // of them
  uint64_t largest = 0;  // bytes of one, if it only measures
  bool last = false;     // nothing is left
  int64_t count = 0;     // RangeResponse.count, in the last piece
  RangeProgress progress;
};

// What a range is read with: the state that the request asks for.
struct RangePieceSource {
  absl::FunctionRef<void(const KeySpan& span, Values values, VisitRecord visit)> scan;
  absl::FunctionRef<int64_t()> count;  // of all keys of the range
};

// Whether the results come in the order of their keys: those that can be read so.
bool IsInKeyOrder(const etcdserverpb::RangeRequest& request);

// Reads on from `from`; results are appended to `piece.kvs`, all else of the piece is new. It may
// have fewer results than its bounds allow, even none, and not be the last: no call looks at more
// than some ten thousand keys.
void ReadPiece(const RangePieceSource& source, const etcdserverpb::RangeRequest& request,
               const RangeProgress& from, const RangePieceBounds& bounds, RangePiece& piece);

// What follows the results in a RangeResponse.
void AppendRangeEnd(int64_t count, bool more, std::string& response);

}  // namespace conclave::kv
