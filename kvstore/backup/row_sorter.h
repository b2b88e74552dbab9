// Sorts more rows than fit in memory. It writes sorted runs to a temporary file, and merges them.
// Rows with the same key keep their order. Blocks. One thread calls it, and a second one sorts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "kvstore/backup/second_thread.h"

namespace conclave::kv {

class RowSorter {
 public:
  // Keeps about `memory_bytes` of rows in memory, or all of them if `file` is null.
  RowSorter(std::unique_ptr<File> file, size_t memory_bytes)
      : file_(std::move(file)), memory_bytes_(memory_bytes) {}
  // Frees the file's space.
  ~RowSorter() {
    sorting_.Wait().IgnoreError();
    if (file_bytes_ > 0) file_->Truncate(0).IgnoreError();
  }

  // Adds a row whose value is `head` followed by `tail`. Must precede Sort.
  void Add(std::string_view key, std::string_view head, std::string_view tail = {});
  // Moves to the first row.
  void Sort();

  // Returns false after the last row, and after an error.
  bool Valid() const { return !heap_.empty() && status_.ok(); }
  // These are valid until Next.
  std::string_view key() const { return runs_[heap_.front()].key; }
  std::string_view value() const { return runs_[heap_.front()].value; }
  void Next();

  // Returns the first error of the file. Corrupt rows are noticed only by the end of their run.
  const absl::Status& status() const { return status_; }

 private:
  struct Run {
    uint64_t offset = 0;  // in the file, of the bytes after `buffer`
    uint64_t end = 0;
    uint32_t written_crc = 0;
    uint32_t read_crc = 0;  // so far
    std::string buffer = {};
    size_t used = 0;  // of the buffer, with the current row
    std::string_view key = {};
    std::string_view value = {};
  };

  // Hands the rows in memory to the second thread, which calls WriteRun.
  void StartRun();
  absl::Status WriteRun();
  // Moves a run to its next row. Returns false at its end.
  bool Advance(Run& run);
  // Makes `bytes` more available in the run's buffer. Returns false if the run has fewer.
  bool Fill(Run& run, size_t bytes);
  bool IsAfter(size_t run, size_t other) const;

  const std::unique_ptr<File> file_;
  const size_t memory_bytes_;
  absl::Status status_;
  std::string rows_;  // each: the sizes of key (4) and value (4), the key, the value
  size_t count_ = 0;  // of those
  bool has_runs_ = false;
  // The second thread's, while it has a task.
  std::string full_rows_;
  uint64_t file_bytes_ = 0;
  std::vector<Run> runs_;
  SecondThread sorting_;

  std::vector<size_t> heap_;  // the runs that have a row
};

}  // namespace conclave::kv
