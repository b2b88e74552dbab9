#include "kvstore/kv_encoding.h"

#include <array>
#include <bit>
#include <cstring>

#include "base/coding.h"

namespace conclave::kv {
namespace {

constexpr char kKeyTag = WireTag(1, kLengthDelimitedWire);
constexpr char kCreateRevisionTag = WireTag(2, kVarintWire);
constexpr char kModRevisionTag = WireTag(3, kVarintWire);
constexpr char kVersionTag = WireTag(4, kVarintWire);
constexpr char kValueTag = WireTag(5, kLengthDelimitedWire);
constexpr char kLeaseTag = WireTag(6, kVarintWire);

// A byte for each seven bits, by a fraction that is a little more and needs no division.
size_t VarintSize(uint64_t value) {
  return value < 0x80 ? 1 : (std::bit_width(value) * 9 + 64) / 64;
}

// Tags, lengths and numbers, appended at once: a large range has millions. With the key, unless
// that is long: to append it by itself costs more than to copy it twice.
class Head {
 public:
  // A tag with a length or a number.
  void Field(char tag, uint64_t value) {
    char* at = bytes_.data() + size_;
    *at++ = tag;
    for (; value >= 0x80; value >>= 7) *at++ = static_cast<char>(value | 0x80);
    *at++ = static_cast<char>(value);
    size_ = static_cast<size_t>(at - bytes_.data());
  }
  void Number(char tag, int64_t value) {
    if (value != 0) Field(tag, static_cast<uint64_t>(value));
  }
  // False if there is no room for it.
  bool Take(std::string_view bytes) {
    if (bytes.size() > bytes_.size() - size_ - kNumberBytesMax) return false;
    std::memcpy(bytes_.data() + size_, bytes.data(), bytes.size());
    size_ += bytes.size();
    return true;
  }
  void AppendTo(std::string& out) {
    out.append(bytes_.data(), size_);
    size_ = 0;
  }

 private:
  static constexpr size_t kNumberBytesMax = 64;  // at most six numbers or lengths with their tags

  std::array<char, 256> bytes_;
  size_t size_ = 0;
};

// The message, after what `head` has already.
void AppendFields(Head& head, std::string_view key, const RecordView& record, std::string& out) {
  if (!key.empty()) head.Field(kKeyTag, key.size());
  if (!head.Take(key)) {
    head.AppendTo(out);
    out.append(key);
  }
  head.Number(kCreateRevisionTag, record.create_revision);
  head.Number(kModRevisionTag, record.mod.main);
  head.Number(kVersionTag, record.version);
  if (!record.value.empty()) head.Field(kValueTag, record.value.size());
  head.AppendTo(out);
  out.append(record.value);
  if (record.lease == 0) return;
  head.Number(kLeaseTag, record.lease);
  head.AppendTo(out);
}

}  // namespace

void AppendVarint(uint64_t value, std::string& out) { PutVarint(out, value); }

[[gnu::flatten]] void AppendResponseHeader(const ResponseHeaderFields& header, std::string& out) {
  Head head;
  head.Field(WireTag(1, kLengthDelimitedWire), 0);
  head.Number(WireTag(1, kVarintWire), static_cast<int64_t>(header.cluster_id));
  head.Number(WireTag(2, kVarintWire), static_cast<int64_t>(header.member_id));
  head.Number(WireTag(3, kVarintWire), header.revision);
  head.Number(WireTag(4, kVarintWire), static_cast<int64_t>(header.raft_term));
  const size_t begin = out.size() + 2;
  head.AppendTo(out);
  out[begin - 1] = static_cast<char>(out.size() - begin);  // at most 44, so one byte
}

size_t NumberFieldSize(int64_t value) {
  return value == 0 ? 0 : 1 + VarintSize(static_cast<uint64_t>(value));
}

void AppendNumberField(char tag, int64_t value, std::string& out) {
  if (value == 0) return;
  out.push_back(tag);
  AppendVarint(static_cast<uint64_t>(value), out);
}

size_t BytesFieldSize(size_t size) { return size == 0 ? 0 : 1 + VarintSize(size) + size; }

void AppendBytesField(char tag, std::string_view bytes, std::string& out) {
  if (bytes.empty()) return;
  out.push_back(tag);
  AppendVarint(bytes.size(), out);
  out.append(bytes);
}

size_t KeyValueSize(std::string_view key, const RecordView& record) {
  return BytesFieldSize(key.size()) + NumberFieldSize(record.create_revision) +
         NumberFieldSize(record.mod.main) + NumberFieldSize(record.version) +
         BytesFieldSize(record.value_bytes()) + NumberFieldSize(record.lease);
}

size_t ListedBytes(std::string_view key, const RecordView& record) {
  const size_t size = KeyValueSize(key, record);
  return 1 + VarintSize(size) + size;  // also if it is empty
}

void AppendKeyValue(std::string_view key, const RecordView& record, std::string& out) {
  Head head;
  AppendFields(head, key, record, out);
}

[[gnu::flatten]] void AppendKeyValueField(char tag, std::string_view key, const RecordView& record,
                                          std::string& out) {
  Head head;
  head.Field(tag, KeyValueSize(key, record));
  AppendFields(head, key, record, out);
}

}  // namespace conclave::kv
