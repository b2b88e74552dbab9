// What some batches have changed, in the order of the keys: each key once, with its last value or
// the fact that it was deleted. Immutable once made, so any number of threads may read one. The
// write buffer's (write_buffer.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/engine/engine.h"

namespace conclave::kv {

class SortedRun {
 public:
  // All of a batch; a later operation of a key counts.
  explicit SortedRun(WriteBatch batch);
  // All of both; where both have a key the newer counts.
  SortedRun(const SortedRun& newer, const SortedRun& older);
  SortedRun(const SortedRun&) = delete;
  SortedRun& operator=(const SortedRun&) = delete;

  size_t size() const { return rows_.size(); }
  std::string_view key(size_t row) const { return {keys_.data() + rows_[row].key, KeySize(row)}; }
  bool is_delete(size_t row) const { return rows_[row].value == nullptr; }
  // Empty for a delete.
  std::string_view value(size_t row) const {
    return {rows_[row].value, is_delete(row) ? 0 : rows_[row].value_size};
  }
  // Returns what was passed to WriteBatch::Delete, or 0 for a put.
  uint32_t deleted_bytes(size_t row) const { return is_delete(row) ? rows_[row].value_size : 0; }

  // The first row whose key is not below `key`; size() if there is none.
  size_t LowerBound(std::string_view key) const { return LowerBound(key, 0); }
  // Returns false, without a search, for most keys of older history. History is the last kind of
  // row, and each run has only a short stretch of it.
  bool MayHave(std::string_view key) const {
    if (rows_.empty()) return false;
    const std::string_view first = this->key(last_kind_begin_);
    return key.empty() || !first.starts_with(key.front()) || key >= first;
  }
  // Returns the first row whose key is above `key`, or size().
  size_t UpperBound(std::string_view key) const {
    const size_t row = LowerBound(key);
    return row < size() && this->key(row) == key ? row + 1 : row;
  }

  // Returns the first put from `row` on, or size(). Takes logarithmic time at most.
  size_t NextPut(size_t row) const {
    return row < size() && is_delete(row) ? SkipDeletes(row, /*forward=*/true) : row;
  }
  // Returns the last put up to `row`, or SIZE_MAX.
  size_t PreviousPut(size_t row) const {
    return row < size() && is_delete(row) ? SkipDeletes(row, /*forward=*/false) : row;
  }
  // The rows from `begin` to before `end`.
  struct Streak {
    size_t begin;
    size_t end;
  };
  // Returns the long streaks of consecutive deletes, in ascending order.
  const std::vector<Streak>& delete_streaks() const { return delete_streaks_; }

 private:
  // Packed, because merges copy rows and the padding would be a sixth of each.
  struct [[gnu::packed]] Row {
    uint64_t key;         // where in keys_
    uint32_t value_size;  // of a delete: deleted_bytes
    const char* value;    // in one of buffers_; null for a delete
  };

  size_t KeySize(size_t row) const {
    return (row + 1 < rows_.size() ? rows_[row + 1].key : keys_.size()) - rows_[row].key;
  }
  // Of the rows from `begin` on.
  size_t LowerBound(std::string_view key, size_t begin) const;
  void Append(const SortedRun& from, size_t row);
  void AppendRows(const SortedRun& from, size_t begin, size_t end);
  void IndexDeletes();
  void FindLastKind();
  size_t SkipDeletes(size_t row, bool forward) const;

  // Keys lie side by side, for merges and searches go through them; values stay where the batches
  // had them, whose bytes all runs share that were made of them.
  std::vector<Row> rows_;
  std::string keys_;
  std::vector<std::shared_ptr<const std::string>> buffers_;
  size_t last_kind_begin_ = 0;  // the first row that begins with the same byte as the last one
  bool has_deletes_ = false;
  std::vector<Streak> delete_streaks_;
};

}  // namespace conclave::kv
