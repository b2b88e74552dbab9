// The content of LevelDB's tables between two flushes, for the views opened in that time. It takes
// the place of LevelDB's snapshots, with which LevelDB 1.23 can undo a delete (decision 0039).
// Until the next flush, views read the database itself. After it they share iterators that were
// opened just before. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>

#include "leveldb/db.h"

namespace conclave::kv {

class TableState : public std::enable_shared_from_this<TableState> {
 public:
  explicit TableState(leveldb::DB* db) : db_(db) {}

  // Keeps the current tables for later reads. Call it once, before the database changes.
  void Pin();
  // Returns false if all reads of the database that have finished by now saw this state.
  bool pinned() const { return pinned_; }
  // Returns an iterator over this state. Once it is pinned, that counts as a CachedOnly miss.
  std::unique_ptr<leveldb::Iterator> NewIterator();

 private:
  class Cursor;
  struct SharedIterator {
    std::atomic<int> cursors = 0;
    std::mutex mutex;  // guards the following
    std::unique_ptr<leveldb::Iterator> it;
    const Cursor* positioned_by = nullptr;
  };

  leveldb::DB* const db_;
  std::atomic<bool> pinned_ = false;
  // A read of an older revision uses up to ten cursors. More than this many cost extra seeks.
  std::array<SharedIterator, 32> shared_;
};

}  // namespace conclave::kv
