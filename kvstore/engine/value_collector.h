// Garbage collection of value files. The collector copies the live values of adjacent files into a
// new file, which replaces them. Counted dead bytes only choose the files: the history rows in
// LevelDB decide which values are live.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "base/posix_executor.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/value_files.h"
#include "kvstore/engine/value_pointer.h"
#include "kvstore/engine/write_buffer.h"

namespace conclave::kv {

struct FileUsage {
  uint64_t live_bytes = 0;
  uint64_t dead_bytes = 0;
};

// The files from `begin` to before `end`.
struct FileSpan {
  size_t begin = 0;
  size_t end = 0;
  friend bool operator==(const FileSpan&, const FileSpan&) = default;
};

// Returns the files to collect next, or an empty span. It adds neighbours as long as the new file
// stays within `file_bytes`. In order of preference:
//  1. Files without live values.
//  2. Many small files in a row, of which none has more than half of their live bytes.
//  3. The file with the largest share of dead bytes, if all files have over 0.7 dead bytes for each
//     live byte, or over 0.1 if `space_is_short`.
FileSpan ChooseFilesToCollect(std::span<const FileUsage> files, uint64_t file_bytes,
                              bool space_is_short);

class ValueCollector {
 public:
  // The pointers must outlive the collector.
  struct Parts {
    ValueFiles* files;
    const ValueLayout* layout;
    Database database;
    const WriteBuffer* buffer;  // the collector leaves space for its flush
    uint64_t file_bytes;        // see ChooseFilesToCollect
    // Called after files were replaced. They are removed only after the next flush.
    std::function<void()> replaced;
  };

  // Without a thread of its own, the collector works inside Wake.
  ValueCollector(Parts parts, bool own_thread);
  ~ValueCollector() { Stop(); }
  ValueCollector(const ValueCollector&) = delete;
  ValueCollector& operator=(const ValueCollector&) = delete;

  // Removes unused files and collects those that are due. A dangling pointer ends the
  // process. With its own thread, the collector retries by itself while the disk is too full or a
  // reader holds a replaced file.
  void Wake();
  // Aborts the copy that is under way, and all later ones.
  void Stop() { stop_ = true; }

  // Returns the numbers of the files that have dead values, those with the fewest live bytes first.
  // Any later replacement of such a file lacks these values. Blocks during a copy. Any thread.
  std::vector<uint64_t> FilesWithDeadValues();
  // Collects the file unless it has been replaced. Returns ResourceExhausted if the disk is too
  // full, or the error of a read. Blocks. Any thread.
  absl::Status Rewrite(uint64_t number);

 private:
  void Run();
  // Returns false if there is nothing to collect, and ResourceExhausted if the disk is too full.
  absl::StatusOr<bool> CollectOnce();
  // Replaces `old` by a file of its live values. `lock` is from LockChanges, and is released
  // during the copy.
  absl::Status Collect(const ValueFileList& old, std::unique_lock<std::mutex> lock);
  // Returns how many of the free bytes a copy may take. Requires ValueFiles::LockChanges.
  uint64_t SpaceForCopy(uint64_t free) const;
  // Copies the values of `old` whose history rows are in `rows`, and finishes the new file.
  absl::Status CopyLiveValues(const ValueFileList& old, std::unique_ptr<Iterator> rows,
                              ValueFileWriter& writer) const;

  const Parts parts_;
  std::mutex copying_;  // one copy at a time; taken before LockChanges
  std::atomic<bool> stop_ = false;
  bool retry_set_ = false;
  Executor* executor_ = nullptr;         // thread_, also while that is being destroyed
  std::optional<PosixExecutor> thread_;  // last, because its tasks use the rest
};

}  // namespace conclave::kv
