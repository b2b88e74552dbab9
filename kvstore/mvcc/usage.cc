#include "kvstore/mvcc/usage.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/drain.h"
#include "kvstore/mvcc/key_totals.h"
#include "kvstore/mvcc/latest.h"

namespace conclave::kv {
namespace {

using conclavepb::UsageEntry;
using conclavepb::UsageRequest;
using conclavepb::UsageResponse;

constexpr int64_t kUsageDepthMax = 16;
constexpr int64_t kUsageLimitMax = 1000;
constexpr int64_t kUsageDefaultLimit = 20;
constexpr size_t kUsageNameBytesMax = 1024;  // a key can have more than a megabyte

// Takes keys in ascending order, and keeps the largest entries. The keys of a prefix are adjacent,
// so only the prefixes of the current key are unfinished.
class UsageTally {
 public:
  explicit UsageTally(const UsageRequest& request) : request_(request) {}

  // Returns true if all keys from `first` to `last` belong to one prefix of the deepest level.
  bool IsOneEntry(std::string_view first, std::string_view last) const {
    if (!first.starts_with(request_.prefix())) return false;
    size_t end = request_.prefix().size();
    for (int64_t level = 0; level < request_.depth() && end != kNone; ++level) {
      end = EndOfLevel(first, end);
    }
    return end != kNone && last.starts_with(first.substr(0, end));
  }

  // Counts one key, or a range from `key` on for which IsOneEntry is true.
  void Add(std::string_view key, const Totals& totals) {
    while (!open_.empty() && !key.starts_with(OpenName())) CloseDeepest();
    size_t end = open_.empty() ? request_.prefix().size() : open_.back().size;
    while (std::ssize(open_) < request_.depth() && end != kNone) {
      end = EndOfLevel(key, end);
      if (end == kNone) {
        Offer(key, totals, /*is_key=*/true);
      } else {
        path_.assign(key.substr(0, end));
        open_.push_back({.size = end, .totals = {}});
      }
    }
    for (OpenPrefix& prefix : open_) prefix.totals += totals;
    total_ += totals;
  }

  UsageResponse Finish() {
    while (!open_.empty()) CloseDeepest();
    std::sort_heap(largest_.begin(), largest_.end(), ComesFirst);
    UsageResponse response;
    response.set_keys(total_.keys);
    response.set_bytes(total_.bytes);
    response.set_omitted(offered_ - std::ssize(largest_));
    for (UsageEntry& entry : largest_) *response.add_entries() = std::move(entry);
    return response;
  }

 private:
  static constexpr size_t kNone = std::string_view::npos;

  struct OpenPrefix {
    size_t size;  // of its name, with which path_ starts
    Totals totals;
  };

  // A prefix comes before everything below it, so the limit never leaves out an entry's parent.
  static bool ComesFirst(const UsageEntry& a, const UsageEntry& b) {
    if (a.bytes() != b.bytes()) return a.bytes() > b.bytes();
    return a.name() != b.name() ? a.name() < b.name() : a.depth() < b.depth();
  }

  // A separator at the start of a level does not end it, so "/registry/" is one level.
  size_t EndOfLevel(std::string_view key, size_t begin) const {
    const size_t separator = key.find(request_.separator().front(), begin + 1);
    return separator == kNone ? kNone : separator + 1;
  }

  std::string_view OpenName() const { return std::string_view(path_).substr(0, open_.back().size); }

  void CloseDeepest() {
    const std::string_view name = OpenName();
    const Totals totals = open_.back().totals;
    open_.pop_back();
    Offer(name, totals, /*is_key=*/false);
  }

  // Adds an entry directly below the open prefixes.
  void Offer(std::string_view name, const Totals& totals, bool is_key) {
    ++offered_;
    candidate_.mutable_name()->assign(name.substr(0, kUsageNameBytesMax));
    candidate_.set_truncated(name.size() > kUsageNameBytesMax);
    candidate_.set_is_key(is_key);
    candidate_.set_keys(totals.keys);
    candidate_.set_bytes(totals.bytes);
    candidate_.set_depth(std::ssize(open_) + 1);
    if (std::ssize(largest_) == request_.limit()) {
      if (!ComesFirst(candidate_, largest_.front())) return;
      std::pop_heap(largest_.begin(), largest_.end(), ComesFirst);
      largest_.pop_back();
    }
    largest_.push_back(candidate_);
    std::push_heap(largest_.begin(), largest_.end(), ComesFirst);
  }

  const UsageRequest& request_;
  std::string path_;
  std::vector<OpenPrefix> open_;
  std::vector<UsageEntry> largest_;  // a heap with the smallest entry in front
  UsageEntry candidate_;             // reused, so that an omitted entry allocates nothing
  int64_t offered_ = 0;
  Totals total_;
};

// Returns the first key of the bucket at which `buckets` is, or nothing after the last bucket.
std::optional<std::string_view> BucketStartAt(const Iterator& buckets) {
  if (!buckets.Valid() || !buckets.key().starts_with(kCountPrefix)) return std::nullopt;
  return buckets.key().substr(1);
}

}  // namespace

PrefixRange::PrefixRange(std::string_view prefix)
    : begin_(prefix.empty() ? std::string_view("\0", 1) : prefix), end_(prefix) {
  while (end_.ends_with('\xff')) end_.pop_back();
  if (!end_.empty()) end_.back() = static_cast<char>(static_cast<unsigned char>(end_.back()) + 1);
}

absl::Status CompleteUsageRequest(UsageRequest& request) {
  if (request.depth() == 0) request.set_depth(1);
  if (request.limit() == 0) request.set_limit(kUsageDefaultLimit);
  if (request.separator().empty()) request.set_separator("/");
  if (request.depth() < 0 || request.depth() > kUsageDepthMax) {
    return absl::InvalidArgumentError("cannot measure usage: the depth must be from 1 to 16");
  }
  if (request.limit() < 0 || request.limit() > kUsageLimitMax) {
    return absl::InvalidArgumentError("cannot measure usage: the limit must be from 1 to 1000");
  }
  if (request.separator().size() != 1) {
    return absl::InvalidArgumentError("cannot measure usage: the separator must be one byte");
  }
  return absl::OkStatus();
}

UsageResponse MeasureUsage(const EngineReader& engine, const UsageRequest& request) {
  const PrefixRange range(request.prefix());
  const KeySpan span = range.span();
  const Drain no_changes;
  const Latest latest(&engine, &no_changes, nullptr);
  UsageTally tally(request);
  const auto count_key = [&tally](std::string_view key, const RecordView& record) {
    tally.Add(key, {1, static_cast<int64_t>(ListedBytes(key, record))});
    return true;
  };

  std::string counted_to(span.begin);  // all keys before it are in the tally
  const std::unique_ptr<Iterator> buckets = engine.NewIterator();
  buckets->Seek(std::string(1, kCountPrefix).append(span.begin));
  while (BucketStartAt(*buckets) && !span.IsPast(*BucketStartAt(*buckets))) {
    const std::string start(*BucketStartAt(*buckets));
    ByteReader row(buckets->value());
    Totals totals;
    totals.keys = static_cast<int64_t>(row.Varint());
    totals.bytes = static_cast<int64_t>(row.Varint());
    // An empty bucket must not open a prefix that has no keys.
    const bool usable = row.finished() && totals.keys > 0;
    buckets->Next();
    const std::optional<std::string_view> end = BucketStartAt(*buckets);
    if (!usable || !end || !tally.IsOneEntry(start, *end)) continue;
    if (counted_to < start) latest.Scan({counted_to, start}, Values::kMayOmit, count_key);
    tally.Add(start, totals);
    counted_to = *end;
  }
  latest.Scan({counted_to, span.end, false, span.unbounded}, Values::kMayOmit, count_key);
  return tally.Finish();
}

}  // namespace conclave::kv
