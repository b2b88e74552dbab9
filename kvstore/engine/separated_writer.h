// Writes of an engine that keeps large values in value files. A large value is in the write buffer
// once, in its history row, and a flush moves it from there to a new value file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/sorted_run.h"
#include "kvstore/engine/value_files.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {

// The row that holds the list of value files.
inline constexpr std::string_view kValueFileListKey{"\0values", 7};

// Returns the value of a row if it belongs in a value file.
std::optional<RowValue> LargeValueOf(const ValueLayout& layout, std::string_view key,
                                     std::string_view row);

// What a batch means for the value files.
struct LargeValues {
  uint64_t put_bytes = 0;  // in history rows
  bool any_deleted = false;
  // The batch with pointers in the rows that share a large value, if there are such rows.
  std::optional<WriteBatch> with_pointers;
};

LargeValues FindLargeValues(const ValueLayout& layout, const WriteBatch& batch);

// Writes the large values of the history rows in `sealed` to `writer`, and finishes the file if
// there are any. Adds the pointers that replace those rows to `rows`. Calls `progress` with the
// bytes that the disk has taken and their total. Blocks. Returns the errors of the writer.
absl::Status WriteLargeValues(const ValueLayout& layout, const SortedRun& sealed,
                              ValueFileWriter& writer, WriteBatch& rows,
                              absl::FunctionRef<void(uint64_t done, uint64_t total)> progress);

// Counts the large values that `sealed` deletes as dead. Returns the bytes of those that are in
// `tables`, because an earlier release wrote them. Requires ValueFiles::LockChanges, and must
// precede RecordFlush: the new file lacks the values that were deleted in the buffer.
uint64_t CountDeadValues(const ValueLayout& layout, const SortedRun& sealed,
                         const EngineReader& tables, ValueFiles& files);

// Lists the file that was `written`, if it has values. Adds the list and the prefixed format
// version to `rows` where `tables` needs them. Requires ValueFiles::LockChanges.
void RecordFlush(const ValueLayout& layout, const SortedRun& sealed, const ValueFileInfo& written,
                 const EngineReader& tables, ValueFiles& files, WriteBatch& rows);

}  // namespace conclave::kv
