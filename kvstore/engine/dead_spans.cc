#include "kvstore/engine/dead_spans.h"

#include <algorithm>
#include <utility>

namespace conclave::kv {
namespace {

size_t KeyBytesOf(const DeadSpan& span) {
  return (span.after ? span.after->size() : 0) + (span.before ? span.before->size() : 0);
}

bool IsSameRun(const std::weak_ptr<const SortedRun>& a, const std::shared_ptr<const SortedRun>& b) {
  return !a.owner_before(b) && !b.owner_before(a);
}

std::vector<DeadSpan> CopySpans(const SpanList& list) {
  std::vector<DeadSpan> spans;
  spans.reserve(list.spans().size());
  for (const auto& span : list.spans()) spans.push_back(*span);
  return spans;
}

}  // namespace

size_t SpanList::IndexEndingAbove(std::string_view key) const {
  const auto found = std::partition_point(spans_.begin(), spans_.end(), [key](const auto& span) {
    return span->before && *span->before <= key;
  });
  return static_cast<size_t>(found - spans_.begin());
}

const DeadSpan* SpanList::FirstEndingAbove(std::string_view key) const {
  const size_t index = IndexEndingAbove(key);
  return index < spans_.size() ? spans_[index].get() : nullptr;
}

const DeadSpan* SpanList::Above(std::string_view key) const {
  const DeadSpan* const span = FirstEndingAbove(key);
  return span != nullptr && span->after <= key ? span : nullptr;
}

const DeadSpan* SpanList::Below(std::string_view key) const {
  size_t index = IndexEndingAbove(key);
  if (index > 0 && spans_[index - 1]->before == key) --index;
  return index < spans_.size() && spans_[index]->after < key ? spans_[index].get() : nullptr;
}

DeadSpan SpanList::Extract(DeadSpan span) {
  const auto first =
      spans_.begin() + static_cast<ptrdiff_t>(span.after ? IndexEndingAbove(*span.after) : 0);
  auto last = first;
  for (; last != spans_.end() && (!span.before || (*last)->after < span.before); ++last) {
    const DeadSpan& other = **last;
    if (other.after < span.after) span.after = other.after;
    if (span.before && (!other.before || other.before > span.before)) span.before = other.before;
    span.steps += other.steps;
    key_bytes_ -= KeyBytesOf(other);
  }
  spans_.erase(first, last);
  return span;
}

void SpanList::Add(DeadSpan span) {
  if (span.before && span.after >= span.before) return;
  auto joined = std::make_shared<const DeadSpan>(Extract(std::move(span)));
  key_bytes_ += KeyBytesOf(*joined);
  const size_t index = joined->after ? IndexEndingAbove(*joined->after) : 0;
  spans_.insert(spans_.begin() + static_cast<ptrdiff_t>(index), std::move(joined));
  while (spans_.size() > kSpansMax || (key_bytes_ > kKeyBytesMax && spans_.size() > 1)) {
    DropCheaperHalf();
  }
}

// The steps of the remaining spans are halved, so that spans whose rows LevelDB has merged away
// cannot occupy the list forever.
void SpanList::DropCheaperHalf() {
  std::ranges::stable_sort(spans_,
                           [](const auto& a, const auto& b) { return a->steps > b->steps; });
  spans_.resize(spans_.size() / 2);
  std::ranges::sort(spans_, [](const auto& a, const auto& b) { return a->after < b->after; });
  key_bytes_ = 0;
  for (std::shared_ptr<const DeadSpan>& span : spans_) {
    span = std::make_shared<const DeadSpan>(DeadSpan{span->after, span->before, span->steps / 2});
    key_bytes_ += KeyBytesOf(*span);
  }
}

SpanList SpanList::SplitBy(const SortedRun& flushed) const {
  SpanList parts;
  for (const auto& span : spans_) parts.AddParts(*span, flushed);
  return parts;
}

// It is unknown which parts hold the deleted rows of earlier flushes. If there are many parts, the
// first and the last are the likely ones, because most new keys ascend or descend.
void SpanList::AddParts(const DeadSpan& span, const SortedRun& flushed) {
  constexpr size_t kFewPuts = 16;
  constexpr size_t kDeletesMin = 64;
  size_t row = span.after ? flushed.UpperBound(*span.after) : 0;
  const size_t end = span.before ? flushed.LowerBound(*span.before) : flushed.size();
  size_t puts = 0;
  for (size_t put = flushed.NextPut(row); put < end && puts <= kFewPuts; ++puts) {
    put = flushed.NextPut(put + 1);
  }
  for (bool first = true; row <= end; first = false) {
    const size_t put = std::min(flushed.NextPut(row), end);
    if (first || put == end || puts <= kFewPuts || put - row >= kDeletesMin) {
      Add({.after = first ? span.after : std::string(flushed.key(row - 1)),
           .before = put == end ? span.before : std::string(flushed.key(put)),
           .steps = span.steps / (puts + 1) + (put - row)});
    }
    row = put + 1;
  }
}

const SpanList* KnownSpans::Of(const std::shared_ptr<const SortedRun>& run) const {
  for (const OfRun& known : runs) {
    if (IsSameRun(known.run, run)) return known.spans.get();
  }
  return nullptr;
}

DeadSpans::DeadSpans(uint64_t flushes)
    : known_(std::make_shared<const KnownSpans>(KnownSpans{.flushes = flushes})) {}

std::shared_ptr<const KnownSpans> DeadSpans::Known() const {
  const std::lock_guard lock(mutex_);
  return known_;
}

void DeadSpans::Add(const std::shared_ptr<const SortedRun>& run, uint64_t flushes,
                    std::vector<DeadSpan> spans) {
  if (spans.empty()) return;
  if (parent_ != nullptr) parent_->Add(run, flushes, spans);
  const std::lock_guard lock(mutex_);
  if (run == nullptr && flushes != known_->flushes) return;
  const SpanList* const old = run == nullptr ? known_->tables.get() : known_->Of(run);
  auto list = std::make_shared<SpanList>(old != nullptr ? *old : SpanList());
  for (DeadSpan& span : spans) list->Add(std::move(span));
  auto known = std::make_shared<KnownSpans>(*known_);
  std::erase_if(known->runs, [&](const KnownSpans::OfRun& other) {
    return other.run.expired() || IsSameRun(other.run, run);
  });
  if (run == nullptr) {
    known->tables = std::move(list);
  } else {
    known->runs.push_back({run, std::move(list)});
  }
  known_ = std::move(known);
}

void DeadSpans::AddAll(const KnownSpans& found) {
  Add(nullptr, found.flushes, CopySpans(*found.tables));
  for (const KnownSpans::OfRun& other : found.runs) {
    if (const auto run = other.run.lock()) Add(run, found.flushes, CopySpans(*other.spans));
  }
}

void DeadSpans::OnFlushed(SpanList tables) {
  const std::lock_guard lock(mutex_);
  auto known = std::make_shared<KnownSpans>(*known_);
  ++known->flushes;
  known->tables = std::make_shared<const SpanList>(std::move(tables));
  known_ = std::move(known);
}

void DeadSpans::Forget(const DeadSpan& range, const SpanList& old) {
  const std::lock_guard lock(mutex_);
  auto list = std::make_shared<SpanList>(*known_->tables);
  for (const auto& span : old.spans()) {
    if (span->before && span->before <= range.after) continue;
    if (range.before && span->after >= range.before) break;
    const DeadSpan* const now = list->Above(span->after.value_or(""));
    if (now != nullptr && now->after == span->after && now->before == span->before)
      list->Extract(*span);
  }
  auto known = std::make_shared<KnownSpans>(*known_);
  known->tables = std::move(list);
  known_ = std::move(known);
}

}  // namespace conclave::kv
