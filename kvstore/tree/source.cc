#include "kvstore/tree/source.h"

#include "kvstore/engine/cached_only.h"
#include "kvstore/tree/layout.h"

namespace conclave::kv::tree {

std::optional<RecordView> Source::Get(const std::string& key, Values values) {
  const CachedOnly cached_only(!may_wait_);
  const std::optional<std::string_view> stored = latest_->Get(key, values);
  if (cached_only.missed()) misses_.push_back({key, values});
  if (!stored || cached_only.missed()) return std::nullopt;
  return ReadRecord(*stored, key);
}

std::optional<NodeRecord> Source::Node(std::string_view path) {
  if (!IsValidPath(path)) return std::nullopt;
  const std::optional<RecordView> record = Get(RecordKey(path), Values::kRead);
  return record ? DecodeNode(record->value) : std::nullopt;
}

std::string_view Source::Data(std::string_view path, Values values) {
  const std::optional<RecordView> record = Get(DataKey(path), values);
  return record ? record->value : std::string_view();
}

std::optional<SessionRecord> Source::Session(int64_t id) {
  const std::optional<RecordView> record = Get(SessionKey(id), Values::kRead);
  return record ? DecodeSession(record->value, record->mod.main) : std::nullopt;
}

}  // namespace conclave::kv::tree
