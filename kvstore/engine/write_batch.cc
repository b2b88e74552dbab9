#include <limits>

#include "base/check.h"
#include "base/coding.h"
#include "kvstore/engine/engine.h"

namespace conclave::kv {
namespace {

constexpr uint8_t kPut = 1;
constexpr uint8_t kDelete = 0;

void AppendHeader(std::string& encoded, uint8_t kind, std::string_view key, size_t value_size) {
  constexpr size_t kPieceBytesMax = std::numeric_limits<uint32_t>::max();
  CHECK(key.size() <= kPieceBytesMax && value_size <= kPieceBytesMax);
  PutByte(encoded, kind);
  PutFixed32(encoded, static_cast<uint32_t>(key.size()));
  PutFixed32(encoded, static_cast<uint32_t>(value_size));
  encoded.append(key);
}

}  // namespace

size_t WriteBatch::Put(std::string_view key, std::string_view value) { return Put(key, value, {}); }

[[gnu::flatten]] size_t WriteBatch::Put(std::string_view key, std::string_view head,
                                        std::string_view tail) {
  const size_t place = encoded_.size();
  AppendHeader(encoded_, kPut, key, head.size() + tail.size());
  encoded_.append(head).append(tail);
  ++count_;
  return place;
}

size_t WriteBatch::Delete(std::string_view key, uint64_t value_bytes) {
  const size_t place = encoded_.size();
  AppendHeader(encoded_, kDelete, key, value_bytes);
  ++count_;
  return place;
}

void WriteBatch::Clear() {
  // One huge command must not pin its memory for good.
  constexpr size_t kKeptBytesMax = 16 << 20;
  if (encoded_.capacity() > kKeptBytesMax) encoded_ = std::string();
  encoded_.clear();
  count_ = 0;
}

[[gnu::flatten]] void WriteBatch::Operations::iterator::Load() {
  if (rest_.empty()) return;
  const size_t key_size = LoadFixed32(rest_.data() + 1);
  const uint32_t value_size = LoadFixed32(rest_.data() + 5);
  operation_.is_delete = static_cast<uint8_t>(rest_.front()) == kDelete;
  operation_.key = rest_.substr(kHeaderBytes, key_size);
  operation_.value = rest_.substr(kHeaderBytes + key_size, operation_.is_delete ? 0 : value_size);
  operation_.deleted_bytes = operation_.is_delete ? value_size : 0;
  size_ = kHeaderBytes + key_size + operation_.value.size();
}

}  // namespace conclave::kv
