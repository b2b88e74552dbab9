// What a row holds in place of a large value, and how the engine finds values in rows (decision
// 0024). A pointer names a value by its revision, not by its position, so value files can be
// rewritten without changing any row. Pure functions, any thread.
//
// A pointer: 80 00, the value's size (varint), its Hash64 (8), then the row up to the value.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::kv {

// Identifies a value by the revision that wrote it.
struct ValueId {
  uint64_t main = 0;
  uint32_t sub = 0;
  friend auto operator<=>(const ValueId&, const ValueId&) = default;
};

struct RowValue {
  ValueId id;
  size_t offset = 0;  // the value is the rest of the row
};

// Tells the engine which rows end in a value that may go to a value file. Each such value has one
// history row, which owns it: the value lives until that row is deleted. History rows are written
// in ascending order. Another row may share the value as long as its owner exists.
struct ValueLayout {
  // Returns the value of a row, or nothing if it has none. Also accepts a row that is cut off
  // before its value. Null: all values stay in their rows.
  std::optional<RowValue> (*locate)(std::string_view key, std::string_view row) = nullptr;
  // Returns the key of the history row that owns the value.
  std::string (*owner_key)(ValueId id) = nullptr;
  // Returns true if rows under this key can have a value. Such a row never begins with 80 00.
  bool (*has_values)(std::string_view key) = nullptr;
  // Returns the id that a history key stands for, or nothing if it is another key.
  std::optional<ValueId> (*owned_id)(std::string_view key) = nullptr;
  // The row that holds the format version. It is stored with a prefix once there are value files,
  // so that releases without them reject the store. Readers never see the prefix.
  std::string_view format_key = {};
  // Smaller values stay in their rows. At least 1.
  size_t bytes_min = 1;
};

struct ValuePointer {
  uint64_t size = 0;
  uint64_t hash = 0;
  std::string_view head = {};  // the row without its value
};

inline constexpr std::string_view kValuePointerTag{"\x80\x00", 2};

// Returns true if a row of a key for which ValueLayout::has_values holds is a pointer.
inline bool IsValuePointer(std::string_view row) { return row.starts_with(kValuePointerTag); }

// Returns nothing if the row is not a complete pointer. The result points into `row`.
std::optional<ValuePointer> ParseValuePointer(std::string_view row);

// Replaces `out` by the pointer for a row whose value begins at `offset`.
void SetValuePointer(std::string_view row, size_t offset, std::string& out);
// Does the same for the row that is `head` followed by `value`.
void SetValuePointer(std::string_view head, std::string_view value, std::string& out);

}  // namespace conclave::kv
