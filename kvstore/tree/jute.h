// Jute, the encoding of ZooKeeper's protocol and files: big-endian numbers, and byte strings and
// lists with a 32-bit length, where -1 means null. A record is its fields in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "kvstore/tree/protocol.h"

namespace conclave::kv::tree {

inline void PutInt(std::string& out, int32_t value) {
  PutFixed32(out, __builtin_bswap32(static_cast<uint32_t>(value)));
}
inline void PutLong(std::string& out, int64_t value) {
  PutFixed64(out, __builtin_bswap64(static_cast<uint64_t>(value)));
}
inline void PutBool(std::string& out, bool value) { PutByte(out, value ? 1 : 0); }
inline void PutCount(std::string& out, size_t count) { PutInt(out, static_cast<int32_t>(count)); }
inline void PutString(std::string& out, std::string_view value) {
  PutCount(out, value.size());
  out += value;
}
inline void PutBuffer(std::string& out, std::optional<std::string_view> value) {
  value ? PutString(out, *value) : PutInt(out, -1);
}

// Appends the header of one part of a multi's reply.
inline void PutPartHeader(std::string& out, Op op, Error error = Error::kOk) {
  PutInt(out, static_cast<int32_t>(op));
  PutBool(out, false);
  PutInt(out, static_cast<int32_t>(error));
}
// Appends a part that has failed, or that was rolled back if `error` is kOk.
inline void PutFailedPart(std::string& out, Error error) {
  PutPartHeader(out, Op::kError, error);
  PutInt(out, static_cast<int32_t>(error));
}
inline void PutEndOfParts(std::string& out) {
  PutInt(out, -1);
  PutBool(out, true);
  PutInt(out, -1);
}

// Reads fields from the front of some bytes. After the first field that does not fit, ok() is false
// and every field is zero or empty. Strings point into the bytes.
class JuteReader {
 public:
  explicit JuteReader(std::string_view bytes) : in_(bytes) {}

  bool ok() const { return in_.ok(); }
  size_t remaining() const { return in_.remaining(); }
  void Fail() { in_.Fail(); }

  bool Bool() { return in_.Byte() != 0; }
  int32_t Int() { return static_cast<int32_t>(__builtin_bswap32(in_.Fixed32())); }
  int64_t Long() { return static_cast<int64_t>(__builtin_bswap64(in_.Fixed64())); }
  std::optional<std::string_view> Buffer() {
    const int32_t size = Int();
    if (size == -1) return std::nullopt;
    return in_.Take(static_cast<uint32_t>(size));
  }
  // Returns an empty string for null, which some clients send in its place.
  std::string_view String() { return Buffer().value_or(std::string_view()); }
  // Returns the length of a list, or 0 for null. Every element has four bytes or more, so the
  // result is safe to reserve memory for.
  size_t Count() {
    const int32_t count = Int();
    if (count <= 0) return 0;
    if (static_cast<size_t>(count) > remaining() / 4) Fail();
    return ok() ? static_cast<size_t>(count) : 0;
  }
  // Reads the header of one part of a multi. Returns nullopt after the last part, or if !ok().
  std::optional<Op> NextPart() {
    const auto op = static_cast<Op>(Int());
    const bool done = Bool();
    Int();
    return ok() && !done ? std::optional(op) : std::nullopt;
  }
  void Skip(size_t bytes) { in_.Take(bytes); }
  std::string_view Rest() { return in_.Take(in_.remaining()); }

 private:
  ByteReader in_;
};

}  // namespace conclave::kv::tree
