// Decides when LevelDB's compactions run and how fast, by the rules of leveldb_compaction.h, and
// forces them. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string_view>

#include "kvstore/engine/leveldb_env.h"
#include "leveldb/db.h"

namespace conclave::kv {

// Returns the number of tables on level 0.
int64_t TablesOfLevel0(leveldb::DB& db);

class CompactionGate {
 public:
  // `drained` as in LevelDbOptions. Flushes hold `writes`. The gate must outlive the database.
  CompactionGate(LevelDbEnv* env, std::mutex* writes, bool drained)
      : env_(env), writes_(writes), drained_(drained), just_opened_(!drained) {}

  // Installs the rules, once the database is open.
  void Attach(leveldb::DB* db);
  // Ends the time after the start in which only urgent compactions run.
  void EndStartup();
  // Lets all work through, because LevelDB waits for it when it closes.
  void OpenForGood();
  // Counts a lookup in the tables. Many of them pay for a compaction.
  void CountLookup();

  // Merges the tables that overlap [first, last] down to the deepest level that has one. Blocks.
  void CompactRange(std::string_view first, std::string_view last);
  // Returns true if a CompactRange may run before the caller releases `writes`.
  bool compacts_range() const { return compacts_range_; }
  // Writes the memtable to a table, and removes unused tables. Blocks, also for a running
  // compaction, which is no longer throttled.
  void WriteMemtable();
  // Puts and deletes a row of `bytes`, so that the next write starts a new memtable. Unlike
  // WriteMemtable, it waits for no compaction. The next write reports any error.
  void FillMemtable(std::string_view unused_key, size_t bytes);

 private:
  void Force(std::string_view first, std::string_view last);
  bool IsDue();
  uint64_t Pace() const;

  LevelDbEnv* const env_;
  std::mutex* const writes_;
  const bool drained_;
  leveldb::DB* db_ = nullptr;
  std::mutex range_mutex_;  // one CompactRange at a time
  std::atomic<bool> compacts_range_ = false;
  std::atomic<int> forced_ = 0;
  std::atomic<int> awaited_ = 0;  // callers that wait for the running compaction
  std::atomic<bool> just_opened_;
  std::atomic<uint64_t> lookups_ = 0;
  std::atomic<bool> lookups_repay_ = false;
};

}  // namespace conclave::kv
