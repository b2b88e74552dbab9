#include "kvstore/mvcc/latest.h"

#include <memory>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {
namespace {

// Absent keys are forgotten when they take this much memory, with kAbsentKeyBytes more for each.
constexpr size_t kAbsentBytesMax = 256 << 10;
constexpr size_t kAbsentKeyBytes = 64;

// The key of a latest record's engine entry, or nothing once the iterator has left them.
std::optional<std::string_view> KeyAt(const Iterator& it) {
  if (!it.Valid() || it.key().empty() || it.key().front() != kLatestPrefix) return std::nullopt;
  return it.key().substr(1);
}

std::unique_ptr<Iterator> NewIteratorFor(const EngineReader& engine, const KeySpan& span) {
  std::unique_ptr<Iterator> it = engine.NewIterator();
  const bool has_end = !span.single && !span.unbounded;
  it->SetBounds(LatestKey(span.begin),
                has_end ? LatestKey(span.end) : std::string(1, kLatestPrefix + 1));
  return it;
}

}  // namespace

bool Latest::Find(std::string_view key, std::optional<std::string_view>& record) const {
  if (const std::optional<Drain::Change> change = drain_->Find(key)) {
    record = change->record;
    return true;
  }
  return cache_ != nullptr && cache_->Find(key, record);
}

std::optional<std::string_view> Latest::Fetch(std::string_view key, Values values) const {
  if (!absent_.empty() && absent_.contains(ToAbsl(key))) return std::nullopt;
  fetched_ = RowOf(*engine_, LatestKey(key), values);
  if (fetched_) {
    if (cache_ != nullptr) cache_->Put(key, *fetched_);
  } else if (!CachedOnly::HasMissed()) {
    NoteAbsent(key);  // the cache does not keep that: there is no end of such keys
  }
  return fetched_;
}

void Latest::NoteAbsent(std::string_view key) const {
  if (absent_bytes_ >= kAbsentBytesMax) ForgetAbsent();
  absent_.emplace(key);
  absent_bytes_ += key.size() + kAbsentKeyBytes;
}

void Latest::ForgetAbsent() const {
  if (std::exchange(absent_bytes_, 0) != 0) absent_.clear();
}

std::optional<std::string_view> Latest::Get(std::string_view key, Values values) const {
  std::optional<std::string_view> record;
  if (!Find(key, record)) return Fetch(key, values);
  const bool lacks_value = values == Values::kRead && record && IsValuePointer(*record);
  return lacks_value ? Fetch(key, values) : record;
}

void Latest::Scan(const KeySpan& span, Values values, VisitRecord visit) const {
  if (span.single) {
    const std::optional<std::string_view> record = Get(span.begin, values);
    if (record) visit(span.begin, ReadRecord(*record, span.begin));
    return;
  }
  const std::unique_ptr<Iterator> it = NewIteratorFor(*engine_, span);
  it->Seek(LatestKey(span.begin));
  std::optional<Drain::Change> changed = drain_->FirstFrom(span.begin);
  while (true) {
    const std::optional<std::string_view> stored = KeyAt(*it);
    const bool in_engine = stored && !span.IsPast(*stored);
    const bool in_drain = changed && !span.IsPast(changed->key);
    if (!in_engine && !in_drain) return;
    if (in_drain && (!in_engine || changed->key <= *stored)) {
      if (in_engine && changed->key == *stored) it->Next();
      if (changed->record && !visit(changed->key, ReadRecord(*changed->record, changed->key)))
        return;
      changed = drain_->FirstPast(changed->key);
    } else {
      if (!visit(*stored, ReadRecord(RowAt(*it, values), *stored))) return;
      it->Next();
    }
  }
}

void Latest::ScanBackward(const KeySpan& span, Values values, VisitRecord visit) const {
  CHECK(!drain_->has_changes());
  const std::unique_ptr<Iterator> it = NewIteratorFor(*engine_, span);
  if (span.single) {
    it->SeekForPrev(LatestKey(span.begin));
  } else if (span.unbounded) {
    it->SeekForPrev(std::string(1, kLatestPrefix + 1));
  } else {
    it->SeekForPrev(LatestKey(span.end));
    if (KeyAt(*it) == span.end) it->Prev();
  }
  for (; KeyAt(*it) && *KeyAt(*it) >= span.begin; it->Prev()) {
    const std::string_view key = *KeyAt(*it);
    if (!visit(key, ReadRecord(RowAt(*it, values), key))) return;
  }
}

}  // namespace conclave::kv
