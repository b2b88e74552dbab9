// Reads of LevelDB's tables, with the write buffer on top. Rows come as they are stored, value
// pointers included (see separated_reader.h). A failed read ends the process. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/table_state.h"
#include "kvstore/engine/write_buffer.h"
#include "leveldb/db.h"

namespace conclave::kv {

class KeyIndex;

// The state that all readers of one database share.
class TableReaders {
 public:
  using States = std::vector<std::weak_ptr<TableState>>;

  // Returns the state for a new view.
  std::shared_ptr<TableState> Current(leveldb::DB* db);
  // Pins the state of the open views. Must precede each flush. A view that is opened during the
  // flush needs no pin yet, because it has the flushed rows in its runs. Returns true if
  // there were such views.
  bool BeforeFlush();
  // Returns the states that keep tables on the disk. Each expires with its last view.
  States Pinned() const;

  std::atomic<uint64_t> seek_steps = 0;  // the last measured cost of a seek to a live row

 private:
  mutable std::mutex mutex_;
  std::weak_ptr<TableState> current_;
  States pinned_;
};

// A database and the background work that reads of it may cause: LevelDB counts them, and compacts
// what is often read in vain.
struct Database {
  LevelDbEnv* env;
  leveldb::DB* db;
  const std::function<void()>* damaged;  // LevelDbOptions::damaged
  TableReaders* readers;
  KeyIndex* index;

  // End the process unless the status is OK.
  void OrDie(const leveldb::Status& status, std::string_view what) const;
  void OrDie(const absl::Status& status, std::string_view what) const;
};

// Reads the newest state. Calls `on_search`, if it is set, before LevelDB has to search its tables.
std::optional<std::string> GetFromTables(Database database, std::string_view key,
                                         const std::function<void()>& on_search = nullptr);

// The buffer is looked at before the database: what leaves it meanwhile is in the database by then.
class LevelDbView : public EngineView {
 public:
  LevelDbView(WriteBuffer::Runs runs, Database database)
      : runs_(std::move(runs)),
        database_(database),
        tables_(database.readers->Current(database.db)) {
    if (runs_.dead_spans)
      runs_.dead_spans = std::make_shared<DeadSpans>(runs_.known, runs_.dead_spans);
  }
  LevelDbView(const LevelDbView&) = delete;
  LevelDbView& operator=(const LevelDbView&) = delete;

  std::optional<std::string> Get(std::string_view key) const override;
  std::unique_ptr<Iterator> NewIterator() const override;

 private:
  WriteBuffer::Runs runs_;
  const Database database_;
  const std::shared_ptr<TableState> tables_;
};

}  // namespace conclave::kv
