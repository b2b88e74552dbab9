// Reads of an engine that keeps large values in value files. They put each value back into its row
// and hide the engine's own rows, so callers see exactly the rows that they wrote.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/value_files.h"
#include "kvstore/engine/value_pointer.h"
#include "kvstore/engine/write_buffer.h"

namespace conclave::kv {

// Keys below this one are the engine's own.
inline constexpr std::string_view kFirstCallerKey = "\x01";
// Precedes the stored format version once there are value files.
inline constexpr std::string_view kValueFilesFormatPrefix = "8+";

// Any thread. A value that cannot be repaired ends the process, except under a CorruptionGuard.
class SeparatedReader {
 public:
  // All arguments must outlive this and its views and iterators.
  SeparatedReader(const ValueLayout* layout, const WriteBuffer* buffer, const ValueFiles* files,
                  Database database)
      : layout_(layout), buffer_(buffer), files_(files), database_(database) {}

  // Returns the row for `stored`, which was just read from the buffer or the tables.
  std::optional<std::string> Restore(std::string_view key, std::string stored) const;
  std::unique_ptr<Iterator> NewIterator() const;
  std::unique_ptr<EngineView> NewView() const;

 private:
  // Where the values of some rows are.
  struct Sources;
  class RestoringIterator;
  class View;

  bool IsPointer(std::string_view key, std::string_view stored) const {
    return IsValuePointer(stored) && layout_->has_values(key);
  }
  std::string_view WithoutFormatPrefix(std::string_view key, std::string_view stored) const;
  // Replaces `row` by the row that the pointer stands for. Returns NotFound if the value is in
  // neither source.
  absl::Status Follow(const Sources& sources, std::string_view key, std::string_view pointer,
                      std::string& row) const;
  // Does the same with the sources of the row's own view, and returns Succeeded.
  bool FollowInView(const Sources& sources, std::string_view key, std::string_view pointer,
                    std::string& row) const;
  // Returns false after a CachedOnly miss, and ends the process on any other error.
  bool Succeeded(const absl::Status& status) const;
  // Calls `open` to freeze the tables, and returns the sources that match them.
  template <typename Open>
  Sources Freeze(Open open) const;

  const ValueLayout* const layout_;
  const WriteBuffer* const buffer_;
  const ValueFiles* const files_;
  const Database database_;
};

}  // namespace conclave::kv
