#include "kvstore/mvcc/range.h"

#include <algorithm>
#include <limits>

#include "base/check.h"
#include "base/probe.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/errors.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/range_piece.h"
#include "kvstore/mvcc/request_keys.h"

namespace conclave::kv {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using mvccpb::KeyValue;

// The events or keys that each way of counting an older revision may examine at first.
constexpr size_t kFirstCountSteps = 1024;
// A range at an older revision with more deleted keys than this is read in the background.
constexpr size_t kShortRangePointedKeysMax = 1000;

constexpr int64_t kUnlimited = std::numeric_limits<int64_t>::max();

// If only the first ones of what is sorted are wanted, the others go whenever there are so many, or
// twice as many as are wanted.
constexpr int kUnsortedMax = 1000;
constexpr int64_t kUnsortedBytesMax = 1 << 20;

// A count of the present reads two buckets of KeyTotals at most, half of each in the mean.
constexpr int64_t kKeysReadToCount = 512;

int64_t BytesOf(const RangeResponse& response) {
  int64_t bytes = 0;
  for (const KeyValue& kv : response.kvs()) {
    bytes += static_cast<int64_t>(kv.key().size() + kv.value().size());
  }
  return bytes;
}

void CutOff(int64_t results, RangeResponse& response) {
  const auto kept = static_cast<int>(results);
  response.mutable_kvs()->DeleteSubrange(kept, response.kvs_size() - kept);
}

// One Range being answered.
class RangeRead {
 public:
  RangeRead(const RangeSource& source, const RangeRequest& request, int64_t current)
      : source_(source),
        request_(request),
        span_(KeySpan::Of(request.key(), request.range_end())),
        current_(current),
        latest_(request.revision() <= 0 || request.revision() == current) {}

  // False if there were too many bytes.
  bool FillIn(RangeResponse& response) const;
  int64_t Count() const;

 private:
  // Counts at an older revision, given the count at the latest one.
  int64_t CountPast(int64_t now) const;
  // Derives the count from that of a range with the same end, within `keys_max` keys.
  std::optional<int64_t> CountFrom(const CountCache::Count& known, size_t keys_max) const;
  // The last keys first, if it is only a few of them that are wanted.
  bool Backward() const;
  // By what the results are sorted; NONE if they come in the right order.
  RangeRequest::SortOrder Order() const;
  // Results to collect: one more than wanted, to know whether there are more.
  int64_t CollectMax() const;
  void Scan(Values values, VisitRecord visit) const;
  // How many keys were met, fewer than there are if enough were collected; nothing if that used up
  // the allowance.
  std::optional<int64_t> Collect(RangeResponse& response) const;
  void Sort(RangeResponse& response) const;

  const RangeSource& source_;
  const RangeRequest& request_;
  const KeySpan span_;
  const int64_t current_;
  const bool latest_;
};

bool RangeRead::Backward() const {
  return latest_ && request_.sort_target() == RangeRequest::KEY &&
         request_.sort_order() == RangeRequest::DESCEND && request_.limit() > 0 &&
         !IsFiltered(request_) && !source_.amid_drain;
}

RangeRequest::SortOrder RangeRead::Order() const {
  const RangeRequest::SortOrder order = request_.sort_order();
  if (request_.sort_target() != RangeRequest::KEY) {
    return order == RangeRequest::NONE ? RangeRequest::ASCEND : order;
  }
  return order == RangeRequest::DESCEND && !Backward() ? order : RangeRequest::NONE;
}

int64_t RangeRead::CollectMax() const {
  if (request_.limit() <= 0 || IsFiltered(request_)) return kUnlimited;
  // Without an order of its own the sort only sees the first keys: a quirk that clients may know
  // (etcd-v3-behaviour.md section 3.2).
  const bool sorts_all =
      request_.sort_order() != RangeRequest::NONE && Order() != RangeRequest::NONE;
  if (sorts_all || request_.limit() == kUnlimited) return kUnlimited;
  return request_.limit() + 1;
}

int64_t RangeRead::Count() const {
  if (latest_ && span_.single)
    return source_.latest->Get(span_.begin, Values::kMayOmit).has_value();
  const auto may_look_at = [this](int64_t keys) {
    return source_.allowance == nullptr || source_.allowance->Look(keys);
  };
  if (!span_.single && !may_look_at(kKeysReadToCount)) return 0;
  if (latest_) return source_.count_latest(span_);
  if (!span_.single && !source_.amid_drain) {
    const int64_t now = source_.count_latest(span_);
    if (!may_look_at(now)) return 0;
    return CountPast(now);
  }
  return *source_.past->Count(span_, request_.revision(), std::numeric_limits<size_t>::max());
}

std::optional<int64_t> RangeRead::CountFrom(const CountCache::Count& known, size_t keys_max) const {
  const bool earlier = known.begin < span_.begin;
  const KeySpan between =
      earlier ? KeySpan{known.begin, span_.begin} : KeySpan{span_.begin, known.begin};
  const std::optional<int64_t> keys = source_.past->Count(between, request_.revision(), keys_max);
  if (!keys) return std::nullopt;
  SIM_REACHED("kv.range.counted_from_other_page");
  return earlier ? known.keys - *keys : known.keys + *keys;
}

// The count follows from another page's, from the events since the revision, or from the keys. The
// cheapest way is not known in advance, so each is tried with a growing limit.
int64_t RangeRead::CountPast(int64_t now) const {
  if (span_.IsPast(span_.begin)) return 0;
  const int64_t revision = request_.revision();
  CountCache* const cache = source_.past_counts;
  const auto known = cache != nullptr ? cache->Nearest(span_, revision) : std::nullopt;
  if (known && known->begin == span_.begin) return known->keys;
  const auto live = static_cast<size_t>(now);
  std::optional<int64_t> count;
  for (size_t steps = kFirstCountSteps; !count; steps *= 4) {
    if (static_cast<size_t>(current_ - revision) <= steps) {
      const std::optional<int64_t> growth = source_.past->GrowthSince(span_, revision, steps);
      if (growth) count = now - *growth;
    }
    // Another page is usually near, so it gets the larger limit.
    if (!count && known) count = CountFrom(*known, 16 * steps);
    // A scan of the keys takes at least `live` steps, so it is tried once the next round would too.
    if (!count && live < 4 * steps) count = source_.past->Count(span_, revision, live + steps);
  }
  const bool saw_all_rows = !CachedOnly::HasMissed() && !CorruptionGuard::HasFailed();
  if (cache != nullptr && saw_all_rows) cache->Add(span_, revision, *count);
  return *count;
}

void RangeRead::Scan(Values values, VisitRecord visit) const {
  if (!latest_) {
    source_.past->Scan(span_, request_.revision(), values, visit);
  } else if (Backward()) {
    source_.latest->ScanBackward(span_, values, visit);
  } else {
    source_.latest->Scan(span_, values, visit);
  }
}

std::optional<int64_t> RangeRead::Collect(RangeResponse& response) const {
  const int64_t collect_max = CollectMax();
  const Values values = ValuesFor(request_);
  const bool sorts = Order() != RangeRequest::NONE;
  const bool cuts_sorted = sorts && request_.limit() > 0;
  ReadAllowance unbounded;
  ReadAllowance& allowance = source_.allowance == nullptr ? unbounded : *source_.allowance;
  int64_t met = 0;
  int64_t bytes = 0;
  Scan(values, [&](std::string_view key, const RecordView& record) {
    ++met;
    if (!allowance.Look()) return false;
    if (!PassesFilters(request_, record)) return true;
    const int results = response.kvs_size();
    if (!sorts && request_.limit() > 0 && results >= request_.limit()) {
      // One past the limit says that there are more, and is cut off.
      if (results == request_.limit()) response.add_kvs();
      return response.kvs_size() < collect_max;
    }
    RecordView wanted = record;
    if (values == Values::kMayOmit) wanted.ClearValue();
    const bool answers_value = !request_.keys_only() || allowance.of_memory();
    bytes += static_cast<int64_t>(key.size() + (answers_value ? wanted.value.size() : 0));
    // Which of the sorted ones the answer will have is not known yet, but memory has them now.
    const bool counts = !cuts_sorted || allowance.of_memory();
    if (counts && !allowance.Fits(results + 1, bytes)) {
      allowance.GiveUp();
      return false;
    }
    FillKeyValue(key, wanted, *response.add_kvs());
    const bool many = results >= kUnsortedMax || bytes >= kUnsortedBytesMax;
    if (cuts_sorted && collect_max == kUnlimited && many && results / 2 > request_.limit()) {
      Sort(response);
      CutOff(request_.limit() + 1, response);
      bytes = BytesOf(response);
    }
    return response.kvs_size() < collect_max;
  });
  if (allowance.spent()) return std::nullopt;
  return met;
}

void RangeRead::Sort(RangeResponse& response) const {
  const RangeRequest::SortTarget target = request_.sort_target();
  const auto less = [target](const KeyValue* a, const KeyValue* b) {
    switch (target) {
      case RangeRequest::VERSION:
        return a->version() < b->version();
      case RangeRequest::CREATE:
        return a->create_revision() < b->create_revision();
      case RangeRequest::MOD:
        return a->mod_revision() < b->mod_revision();
      case RangeRequest::VALUE:
        return a->value() < b->value();
      default:
        return a->key() < b->key();
    }
  };
  auto& kvs = *response.mutable_kvs();
  // Stable, so that every member answers alike where the order is open.
  if (Order() == RangeRequest::ASCEND) {
    std::stable_sort(kvs.pointer_begin(), kvs.pointer_end(), less);
  } else {
    std::stable_sort(kvs.pointer_begin(), kvs.pointer_end(),
                     [&](const KeyValue* a, const KeyValue* b) { return less(b, a); });
  }
}

bool RangeRead::FillIn(RangeResponse& response) const {
  ReadAllowance* const allowance = source_.allowance;
  if (request_.count_only()) {
    response.set_count(Count());
    return allowance == nullptr || !allowance->spent();
  }
  const std::optional<int64_t> met = Collect(response);
  if (!met) return false;
  auto& kvs = *response.mutable_kvs();
  const bool saw_all = kvs.size() < CollectMax();
  response.set_count(saw_all ? *met : Count());
  if (Order() != RangeRequest::NONE) Sort(response);
  if (request_.limit() > 0 && kvs.size() > request_.limit()) {
    CutOff(request_.limit(), response);
    response.set_more(true);
  }
  if (request_.keys_only()) {
    for (KeyValue& kv : kvs) kv.clear_value();
  }
  return allowance == nullptr || allowance->Take(kvs.size(), BytesOf(response));
}

}  // namespace

RangeSource SourceOf(const KeySpace& keys, ReadAllowance* allowance) {
  return {.latest = &keys.latest,
          .past = &keys.past,
          .amid_drain = keys.drain.has_changes(),
          .count_latest =
              [&keys](const KeySpan& span) {
                return ReadTotals(keys.totals.PartsOf(span), keys.latest).keys;
              },
          .allowance = allowance,
          .past_counts = keys.past_counts.get()};
}

absl::Status CheckReadable(const KeySpace& keys, int64_t revision) {
  if (revision > keys.revision) {
    SIM_REACHED("kv.range.refused_future");
    return ErrFutureRevision();
  }
  if (revision > 0 && revision < keys.compact_revision) {
    SIM_REACHED("kv.range.refused_compacted");
    return ErrCompacted();
  }
  return absl::OkStatus();
}

bool IsFiltered(const RangeRequest& request) {
  return request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
         request.min_create_revision() != 0 || request.max_create_revision() != 0;
}

bool PassesFilters(const RangeRequest& request, const RecordView& record) {
  const auto within = [](int64_t value, int64_t min, int64_t max) {
    return (min == 0 || value >= min) && (max == 0 || value <= max);
  };
  return within(record.mod.main, request.min_mod_revision(), request.max_mod_revision()) &&
         within(record.create_revision, request.min_create_revision(),
                request.max_create_revision());
}

bool EndsAtLimit(const RangeRequest& request) {
  return !IsFiltered(request) &&
         (request.sort_order() == RangeRequest::NONE || request.sort_target() == RangeRequest::KEY);
}

Totals ReadTotals(const KeyTotals::Parts& parts, const Latest& latest) {
  Totals totals = parts.known;
  for (const KeyTotals::Parts::Edge& edge : parts.edges) {
    latest.Scan(edge.span(), Values::kMayOmit,
                [&totals](std::string_view key, const RecordView& record) {
                  totals += {1, static_cast<int64_t>(ListedBytes(key, record))};
                  return true;
                });
  }
  return totals;
}

bool ReadShortRange(const KeySpace& keys, const RangeRequest& request, size_t bytes_max,
                    std::string& response) {
  if (!IsInKeyOrder(request)) {
    ReadAllowance allowance = ReadAllowance::OfAnswer(bytes_max);
    RangeResponse sorted;
    if (!ReadRange(SourceOf(keys, &allowance), request, keys.revision, sorted)) return false;
    sorted.clear_header();
    return sorted.AppendToString(&response);
  }
  const bool latest = request.revision() <= 0 || request.revision() == keys.revision;
  const auto scan = [&](const KeySpan& span, Values values, VisitRecord visit) {
    if (latest) return keys.latest.Scan(span, values, visit);
    keys.past.Scan(span, request.revision(), values, visit);
  };
  const auto count = [&] { return CountRange(SourceOf(keys), request, keys.revision); };
  RangePiece piece;
  piece.kvs = std::move(response);
  ReadPiece({.scan = scan, .count = count}, request, {},
            {.keys_max = std::numeric_limits<size_t>::max(), .bytes_max = bytes_max}, piece);
  response = std::move(piece.kvs);
  AppendRangeEnd(piece.count, piece.progress.more, response);
  return piece.last;
}

bool ReadRange(const RangeSource& source, const RangeRequest& request, int64_t current,
               RangeResponse& response) {
  response.mutable_header()->set_revision(current);
  return RangeRead(source, request, current).FillIn(response);
}

Totals HeldToSort(const RangeRequest& request, const Totals& all, int64_t largest) {
  if (request.limit() <= 0 || request.limit() >= all.keys) return all;
  const int64_t kept = 2 * request.limit() + 3;
  return {.keys = std::min(all.keys, std::max<int64_t>(kUnsortedMax + 1, kept)),
          .bytes = std::min(all.bytes, std::max(kUnsortedBytesMax, kept * largest) + largest)};
}

int64_t CountRange(const RangeSource& source, const RangeRequest& request, int64_t current) {
  return RangeRead(source, request, current).Count();
}

bool IsLong(const KeySpace& keys, const RangeRequest& request, int64_t keys_max) {
  if (request.revision() <= 0) {  // of the past, even a count may take long
    const bool limited = request.limit() > 0 && request.limit() <= keys_max;
    if (request.count_only() || (limited && EndsAtLimit(request))) return false;
  }
  const KeySpan span = KeySpan::Of(request.key(), request.range_end());
  if (keys.totals.About(span, keys_max + 1) > keys_max) return true;
  const bool past = request.revision() > 0 && request.revision() < keys.revision;
  return past && !span.single && keys.past.HasMorePointedKeys(span, kShortRangePointedKeysMax);
}

std::optional<KeyTotals::Parts> PartsOf(const KeySpace& keys, const RangeRequest& request) {
  const KeySpan span = KeySpan::Of(request.key(), request.range_end());
  if (span.single) return std::nullopt;
  return keys.totals.PartsOf(span);
}

LongRange::LongRange(const KeySpace& keys, const RangeRequest& request)
    : request_(request),
      revision_(keys.revision),
      parts_(PartsOf(keys, request)),
      past_counts_(keys.past_counts),
      view_(keys.engine->NewView()) {
  CHECK(keys.drain.empty());
}

void LongRange::Read(RangeResponse& response) const {
  const Drain nothing;
  const Latest latest(view_.get(), &nothing, nullptr);
  const Past past(view_.get());
  const RangeSource source = {
      .latest = &latest,
      .past = &past,
      .amid_drain = false,
      .count_latest = [this,
                       &latest](const KeySpan&) { return ReadTotals(parts_.value(), latest).keys; },
      .past_counts = past_counts_.get()};
  CHECK(ReadRange(source, request_, revision_, response));
}

}  // namespace conclave::kv
