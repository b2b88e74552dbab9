#include "kvstore/mvcc/pointed_keys.h"

#include <string_view>

#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/mvcc/past.h"
#include "kvstore/mvcc/span_rows.h"

namespace conclave::kv {

PointedKeys::PointedKeys(const EngineReader& engine, const KeySpan& span)
    : span_(span), it_(SeekSpanRows(engine, span, SetPointerPrefix)) {
  Load();
}

void PointedKeys::Next() {
  if (span_.single) return key_.reset();
  target_.assign(prefix_).append(13, '\xff');  // after every revision
  AdvanceToTarget();
  Load();
}

std::optional<PointedKeys::Pointer> PointedKeys::FirstFrom(Revision from) {
  target_ = prefix_;
  AppendRevision(from, target_);
  AdvanceToTarget();
  if (!it_->Valid() || !it_->key().starts_with(prefix_)) return std::nullopt;
  const std::optional<Revision> event =
      ParseHistoryKey(std::string(1, kHistoryPrefix).append(it_->key().substr(prefix_.size())));
  if (!event) EndForCorruptEntry("pointer", it_->key(), "a key and a revision");
  return Pointer{*event, ReadPointer(it_->value(), *key_)};
}

void PointedKeys::AdvanceToTarget() {
  // Most keys have few pointers, and a step is cheaper than a seek.
  constexpr int kStepsBeforeSeek = 8;
  for (int steps = 0; it_->Valid() && it_->key() < target_; ++steps) {
    if (steps == kStepsBeforeSeek) return it_->Seek(target_);
    it_->Next();
  }
}

void PointedKeys::Load() {
  key_.reset();
  if (!it_->Valid() || !it_->key().starts_with(kPointerPrefix)) return;
  const std::optional<std::string_view> prefix = ParsePointerPrefix(it_->key());
  if (!prefix) EndForCorruptEntry("pointer", it_->key(), "a key and a revision");
  prefix_ = *prefix;
  key_ = KeyOfPointerPrefix(prefix_);
  if (span_.IsPast(*key_)) key_.reset();
}

}  // namespace conclave::kv
