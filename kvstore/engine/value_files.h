// The value files of one engine: which exist, how much of each is dead, and when a replaced file
// may be removed. The list is stored as a row in LevelDB, so it changes atomically with the rows
// that point into the files. A file that the stored list does not name is left over from a crash.
//
// The stored list, in varints: for each file its number, first id, last id, number of values, bytes
// of values and dead bytes.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "kvstore/engine/value_file.h"
#include "leveldb/cache.h"

namespace conclave::kv {

inline constexpr std::string_view kValueFileSuffix = ".values";

// Returns the name of a value file in the engine's directory.
std::string ValueFileName(uint64_t number);

struct ValueFile {
  ValueFileInfo info;
  uint64_t dead_bytes = 0;  // guarded by ValueFiles::LockChanges
};

// Ascending, with disjoint ranges of ids. No file is removed while a list that names it is held.
using ValueFileList = std::vector<std::shared_ptr<ValueFile>>;

class ValueFiles {
 public:
  // Keeps index blocks in `block_cache`. That and `fs` must outlive this.
  ValueFiles(FileSystem* fs, leveldb::Cache* block_cache, size_t open_files_max);

  // Loads the stored list and removes the files that it does not name. Returns DataLoss if the list
  // is corrupt or a file is missing.
  absl::Status Open(const std::string& directory, std::string_view stored_list);

  // ---- Any thread. ----

  std::shared_ptr<const ValueFileList> Current() const;
  // Reads a value from the files of `list`. Returns the errors of ValueFileReader.
  absl::Status Read(const ValueFileList& list, ValueId id, const ValuePointer& pointer,
                    char* out) const;
  std::string PathOf(uint64_t number) const;
  // Includes replaced files until they are removed.
  uint64_t SizeBytes() const { return size_bytes_; }
  // Returns the free space of the disk, or UINT64_MAX if that is unknown.
  uint64_t FreeBytes() const { return fs_->FreeBytes(directory_).value_or(UINT64_MAX); }

  // Starts a file, which is later passed to Append, Replace or Discard.
  ValueFileWriter NewWriter(ValueFileWriter::WithSpace with_space);
  void Discard(const ValueFileInfo& unfinished);

  // Removes the replaced files that neither the stored list nor a reader needs. Returns true if
  // readers still hold some.
  bool RemoveUnused();

  // ---- Under LockChanges. ----

  // A flush holds the lock from its first change until its tables are durable. Under the lock, the
  // dead bytes therefore agree with the rows in LevelDB.
  [[nodiscard]] std::unique_lock<std::mutex> LockChanges() { return std::unique_lock(changes_); }

  // Adds a finished file whose ids are above all others.
  void Append(const ValueFileInfo& info);
  // Counts a value as dead. Returns false if its id lies within no file.
  bool CountDead(ValueId id, uint64_t bytes);
  // Replaces adjacent files by one that has their live values, or by none.
  void Replace(std::span<const std::shared_ptr<ValueFile>> old, std::optional<ValueFile> merged);

  bool has_unstored_replacements() const { return !still_stored_.empty(); }

  // Returns the list to store if it has changed since the last call.
  std::optional<std::string> TakeChangedList();
  // Notes that the result of TakeChangedList is durable.
  void OnListStored();

 private:
  using Replaced = std::pair<ValueFileInfo, std::weak_ptr<ValueFile>>;

  absl::Status RemoveLeftovers(const ValueFileList& list);
  void Publish(ValueFileList list);

  FileSystem* const fs_;
  leveldb::Cache* const block_cache_;
  mutable ReadAhead read_ahead_;
  const std::unique_ptr<leveldb::Cache> readers_;  // by file number
  std::string directory_;
  std::atomic<uint64_t> next_number_ = 1;
  std::atomic<uint64_t> size_bytes_ = 0;

  std::mutex changes_;
  bool changed_ = false;
  std::vector<Replaced> still_stored_;  // the stored list names them

  mutable std::mutex mutex_;  // guards all below, and is never held during I/O
  std::shared_ptr<const ValueFileList> current_ = std::make_shared<const ValueFileList>();
  std::vector<Replaced> removable_;  // once their readers are gone
};

}  // namespace conclave::kv
