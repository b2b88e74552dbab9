#include "kvstore/mvcc/range_view.h"

#include <algorithm>

#include "base/check.h"
#include "base/probe.h"
#include "kvstore/kv_encoding.h"

namespace conclave::kv {
namespace {

using etcdserverpb::RangeRequest;

// Of a result that passes the bound of a piece, to have room for it.
constexpr size_t kUsualResultBytes = 4 << 10;

RangeProgress StartOf(const RangeProgress& progress, const RangeRequest& request, int64_t current) {
  RangeProgress start = progress;
  if (start.revision == 0) {
    start.revision = request.revision() > 0 ? request.revision() : current;
    start.header_revision = current;
  }
  return start;
}

RangeRequest AtRevision(RangeRequest request, int64_t revision) {
  request.set_revision(revision);
  return request;
}

// Only a limit can leave keys out that have to be counted all the same.
std::optional<KeyTotals::Parts> PartsIfAsked(const KeySpace& keys, const RangeRequest& request,
                                             bool needs_total) {
  if (request.limit() <= 0 && !request.count_only() && !needs_total) return std::nullopt;
  return PartsOf(keys, request);
}

std::optional<KeyTotals::Cut> CutIfAsked(const KeySpace& keys, const RangeRequest& request,
                                         bool needs_total) {
  const KeySpan span = KeySpan::Of(request.key(), request.range_end());
  if (!needs_total || request.limit() <= 0 || span.single) return std::nullopt;
  return keys.totals.CutOf(span, request.limit());
}

// Those have the sizes that are known.
bool IsOfWholeRecords(const RangeRequest& request) {
  return !IsFiltered(request) && !request.keys_only() && !request.count_only();
}

}  // namespace

RangeView::RangeView(const KeySpace& keys, const RangeRequest& request,
                     const RangeProgress& progress, bool needs_total)
    : request_(AtRevision(request, StartOf(progress, request, keys.revision).revision)),
      current_(keys.revision),
      start_(StartOf(progress, request, keys.revision)),
      parts_(PartsIfAsked(keys, request_, needs_total)),
      cut_(CutIfAsked(keys, request_, needs_total)),
      past_counts_(keys.past_counts),
      view_(keys.engine->NewView()),
      latest_(view_.get(), &nothing_, nullptr),
      past_(view_.get()) {
  CHECK(keys.drain.empty());
}

void RangeView::Scan(const KeySpan& span, Values values, VisitRecord visit) const {
  if (request_.revision() == current_) return latest_.Scan(span, values, visit);
  SIM_REACHED("kv.range_view.of_the_past");
  past_.Scan(span, request_.revision(), values, visit);
}

int64_t RangeView::Count() const {
  const RangeSource source = {
      .latest = &latest_,
      .past = &past_,
      .amid_drain = false,
      .count_latest = [this](const KeySpan&) { return ReadTotals(parts_.value(), latest_).keys; },
      .past_counts = past_counts_.get()};
  return CountRange(source, request_, current_);
}

std::optional<RangeTotal> RangeView::Total() const {
  if (!parts_ || !IsOfWholeRecords(request_) || request_.revision() != current_) {
    return std::nullopt;
  }
  const Totals all = ReadTotals(*parts_, latest_);
  if (!cut_ || all.keys <= request_.limit()) return RangeTotal{all, all.keys};
  return TotalToLimit(all.keys);
}

// Of the first keys, fewer than there are.
std::optional<RangeTotal> RangeView::TotalToLimit(int64_t count) const {
  const int64_t limit = request_.limit();
  RangeTotal total{.listed = {}, .count = count};
  const auto add_until_limit = [&](const KeySpan& span) {
    latest_.Scan(span, Values::kMayOmit, [&](std::string_view key, const RecordView& record) {
      if (total.listed.keys == limit) {
        total.end_key = key;
        return false;
      }
      total.listed += {1, static_cast<int64_t>(ListedBytes(key, record))};
      return true;
    });
  };
  if (cut_->first) add_until_limit(cut_->first->span());
  if (!total.end_key.empty()) return total;
  const auto last = std::ranges::find_if(cut_->buckets.rbegin(), cut_->buckets.rend(),
                                         [&](const KeyTotals::Cut::Bucket& bucket) {
                                           return total.listed.keys + bucket.before.keys <= limit;
                                         });
  if (last == cut_->buckets.rend()) return std::nullopt;  // the totals are corrupt
  total.listed += last->before;
  add_until_limit(KeySpan::From(last->start));
  return total;
}

RangePiece RangeView::Read(const RangeProgress& from, const RangePieceBounds& bounds) const {
  RangePiece piece;
  // What one in the middle of a large range comes to; a byte a key is better than nothing.
  if (!bounds.measure) {
    piece.kvs.reserve(std::min(bounds.keys_max, bounds.bytes_max + kUsualResultBytes));
  }
  const auto scan = [this](const KeySpan& span, Values values, VisitRecord visit) {
    Scan(span, values, visit);
  };
  const auto count = [this] { return Count(); };
  ReadPiece({.scan = scan, .count = count}, request_, from, bounds, piece);
  // A short one may wait long for its client, whose memory is counted by its bytes.
  if (piece.kvs.size() < piece.kvs.capacity() / 2) piece.kvs.shrink_to_fit();
  return piece;
}

}  // namespace conclave::kv
