#include "kvstore/engine/value_pointer.h"

#include "base/coding.h"
#include "base/hash64.h"

namespace conclave::kv {

std::optional<ValuePointer> ParseValuePointer(std::string_view row) {
  if (!IsValuePointer(row)) return std::nullopt;
  ByteReader in(row.substr(kValuePointerTag.size()));
  ValuePointer pointer;
  pointer.size = in.Varint();
  pointer.hash = in.Fixed64();
  pointer.head = in.Take(in.remaining());
  if (!in.ok() || pointer.size == 0) return std::nullopt;
  return pointer;
}

void SetValuePointer(std::string_view row, size_t offset, std::string& out) {
  SetValuePointer(row.substr(0, offset), row.substr(offset), out);
}

void SetValuePointer(std::string_view head, std::string_view value, std::string& out) {
  out.assign(kValuePointerTag);
  PutVarint(out, value.size());
  PutFixed64(out, Hash64(value));
  out.append(head);
}

}  // namespace conclave::kv
