#include "kvstore/mvcc/range_piece.h"

#include <algorithm>

#include "base/seeded_bug.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/mvcc/request_keys.h"

namespace conclave::kv {
namespace {

using etcdserverpb::RangeRequest;

// Fields of RangeResponse.
constexpr char kKvsTag = WireTag(2, kLengthDelimitedWire);
constexpr char kMoreTag = WireTag(3, kVarintWire);
constexpr char kCountTag = WireTag(4, kVarintWire);

// Looked at in one piece. Others wait behind it on its lane, and whoever gives a range up waits for
// no more than this.
constexpr int64_t kKeysLookedAtMax = 10'000;

// What is left of the range; up to `end` at the latest, unless that is empty.
KeySpan RestOf(const RangeRequest& request, const RangeProgress& from, std::string_view end) {
  KeySpan rest = KeySpan::Of(request.key(), request.range_end());
  if (!from.next_key.empty()) rest.begin = from.next_key;
  return end.empty() ? rest : KeySpan{rest.begin, end};
}

}  // namespace

bool IsInKeyOrder(const RangeRequest& request) {
  return request.sort_target() == RangeRequest::KEY &&
         request.sort_order() != RangeRequest::DESCEND;
}

void ReadPiece(const RangePieceSource& source, const RangeRequest& request,
               const RangeProgress& from, const RangePieceBounds& bounds, RangePiece& piece) {
  const size_t begin = piece.kvs.size();
  piece.progress = from;
  if (request.count_only()) {
    piece.last = true;
    piece.count = source.count();
    return;
  }
  RangeProgress& progress = piece.progress;
  const bool ends_amid = !bounds.end_key.empty();
  std::string end = bounds.end_key;
  if (ends_amid && SEEDED_BUG(kFirstKeyReadTwice)) end.push_back('\0');
  const KeySpan rest = RestOf(request, from, end);
  const bool filtered = IsFiltered(request);
  bool stopped = false;    // there is more to look at
  bool uncounted = false;  // the limit has ended the scan
  const Values values = bounds.measure ? Values::kMayOmit : ValuesFor(request);
  source.scan(rest, values, [&](std::string_view key, const RecordView& record) {
    ++progress.met;
    bool full = false;
    if (filtered && !PassesFilters(request, record)) {
      // Counted all the same (etcd-v3-behaviour.md section 3.2).
    } else if (request.limit() > 0 && progress.taken == request.limit()) {
      progress.more = true;
      uncounted = !filtered;
    } else {
      ++progress.taken;
      RecordView wanted = record;
      if (request.keys_only()) wanted.ClearValue();
      if (bounds.measure) {
        const uint64_t bytes = ListedBytes(key, wanted);
        piece.bytes += bytes;
        piece.largest = std::max(piece.largest, bytes);
      } else {
        AppendKeyValueField(kKvsTag, key, wanted, piece.kvs);
        piece.bytes = piece.kvs.size() - begin;
      }
      full = ++piece.keys >= bounds.keys_max || piece.bytes >= bounds.bytes_max;
    }
    stopped = full || progress.met - from.met >= kKeysLookedAtMax;
    if (stopped) progress.next_key.assign(key).push_back('\0');
    return !stopped && !uncounted;
  });
  if (ends_amid && !stopped && !uncounted) {
    progress.next_key = bounds.end_key;
    stopped = true;
  }
  piece.last = !stopped || uncounted || rest.single;
  if (piece.last) piece.count = progress.more && !filtered ? source.count() : progress.met;
}

[[gnu::flatten]] void AppendRangeEnd(int64_t count, bool more, std::string& response) {
  AppendNumberField(kMoreTag, more ? 1 : 0, response);
  AppendNumberField(kCountTag, count, response);
}

}  // namespace conclave::kv
