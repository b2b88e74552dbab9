// Reads of LevelDB's tables, with the write buffer on top. Rows come as they are stored, value
// pointers included (see separated_reader.h). A failed read ends the process. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/write_buffer.h"
#include "leveldb/db.h"

namespace conclave::kv {

// The state that all readers of one database share. Views are numbered in the order of opening.
class TableReaders {
 public:
  uint64_t OpenView();
  void CloseView(uint64_t view);
  // Returns the number that the next view will get.
  uint64_t NextView() const;
  // Returns true if a view with a lower number is open. LevelDB keeps all rows that it can see.
  bool HasViewBefore(uint64_t view) const;

  std::atomic<uint64_t> seek_steps = 0;  // the last measured cost of a seek to a live row

 private:
  mutable std::mutex mutex_;
  uint64_t next_view_ = 0;
  std::set<uint64_t> views_;
};

// A database and the background work that reads of it may cause: LevelDB counts them, and compacts
// what is often read in vain.
struct Database {
  LevelDbEnv* env;
  leveldb::DB* db;
  const std::function<void()>* damaged;  // LevelDbOptions::damaged
  TableReaders* readers;

  // End the process unless the status is OK.
  void OrDie(const leveldb::Status& status, std::string_view what) const;
  void OrDie(const absl::Status& status, std::string_view what) const;
};

// These read the newest state if `snapshot` is null.
std::optional<std::string> GetFromTables(Database database, const leveldb::Snapshot* snapshot,
                                         std::string_view key);
std::unique_ptr<Iterator> NewTableIterator(Database database, const leveldb::Snapshot* snapshot);

// The buffer is looked at before the database: what leaves it meanwhile is in the database by then.
class LevelDbView : public EngineView {
 public:
  LevelDbView(WriteBuffer::Runs runs, Database database)
      : runs_(std::move(runs)),
        database_(database),
        number_(database.readers->OpenView()),
        snapshot_(database.db->GetSnapshot()) {
    if (runs_.dead_spans)
      runs_.dead_spans = std::make_shared<DeadSpans>(runs_.known, runs_.dead_spans);
  }
  ~LevelDbView() override {
    database_.db->ReleaseSnapshot(snapshot_);
    database_.readers->CloseView(number_);
  }
  LevelDbView(const LevelDbView&) = delete;
  LevelDbView& operator=(const LevelDbView&) = delete;

  std::optional<std::string> Get(std::string_view key) const override;
  std::unique_ptr<Iterator> NewIterator() const override;

 private:
  WriteBuffer::Runs runs_;
  const Database database_;
  const uint64_t number_;
  const leveldb::Snapshot* const snapshot_;
};

}  // namespace conclave::kv
