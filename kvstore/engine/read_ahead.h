// Blocks of tables that are read one after another, as scans and compactions do, come many at a
// time: a call of the system for each is a fifth of what a long range costs. For files that never
// change. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "absl/status/statusor.h"
#include "base/file_system.h"

namespace conclave::kv {

class ReadAhead {
 public:
  static constexpr size_t kBytes = 32 << 10;  // fetched at a time
  static constexpr size_t kWindows = 16;  // kept at most; who reads more files by turns gets less

  // What is known of a file; it never moves.
  class Reader {
   public:
    explicit Reader(ReadAhead* ahead) : ahead_(ahead), file_(++ahead->files_) {}
    // As File::ReadInto; `file` is the same one each time, by any handle.
    absl::StatusOr<size_t> Read(File& file, uint64_t offset, size_t size, char* out);

   private:
    ReadAhead* const ahead_;
    const uint64_t file_;
    std::atomic<uint64_t> end_ = UINT64_MAX;  // of what was read last
  };

 private:
  // What was fetched for one that reads on.
  struct Window {
    // As File::ReadInto, which it calls for what it does not hold.
    absl::StatusOr<size_t> Read(File& from, uint64_t offset, size_t size, char* out);

    uint64_t file = 0;
    uint64_t next = 0;   // where it will go on
    uint64_t begin = 0;  // of what it holds
    size_t held = 0;
    std::unique_ptr<char[]> bytes = std::make_unique_for_overwrite<char[]>(kBytes);
  };

  // That of who goes on here, or null.
  std::unique_ptr<Window> Take(uint64_t file, uint64_t offset);
  void PutBack(std::unique_ptr<Window> window);

  std::atomic<uint64_t> files_ = 0;  // so far
  std::mutex mutex_;
  std::vector<std::unique_ptr<Window>> windows_;  // guarded by mutex_; the last used is the last
};

}  // namespace conclave::kv
