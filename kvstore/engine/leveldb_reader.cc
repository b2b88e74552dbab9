#include "kvstore/engine/leveldb_reader.h"

#include <fmt/format.h>

#include "base/check.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/key_index.h"
#include "kvstore/engine/merged_iterator.h"
#include "kvstore/engine/table_iterator.h"

namespace conclave::kv {

std::shared_ptr<TableState> TableReaders::Current(leveldb::DB* db) {
  const std::lock_guard lock(mutex_);
  std::shared_ptr<TableState> state = current_.lock();
  if (state == nullptr) current_ = state = std::make_shared<TableState>(db);
  return state;
}

bool TableReaders::BeforeFlush() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<TableState> state = std::exchange(current_, {}).lock();
  if (state == nullptr) return false;
  std::erase_if(pinned_, [](const auto& pinned) { return pinned.expired(); });
  pinned_.push_back(state);
  lock.unlock();  // opening an iterator may read the disk
  state->Pin();
  return true;
}

TableReaders::States TableReaders::Pinned() const {
  const std::lock_guard lock(mutex_);
  return pinned_;
}

void Database::OrDie(const leveldb::Status& status, std::string_view what) const {
  if (status.ok()) return;
  std::string_view advice = "fix the system error, then restart this member";
  if (status.IsCorruption()) {
    const absl::Status error = absl::DataLossError(status.ToString());
    if (!env->repair().OnlyRestartRepairs() && CorruptionGuard::Absorb(error)) return;
    const bool discard = env->repair().MayDiscardStore();
    if (discard && *damaged) (*damaged)();
    advice = discard ? "restart this member to rebuild its store"
                     : "no healthy member is reachable, so the store is kept; restart this member "
                       "and run conclavectl doctor";
  }
  Fatal(fmt::format("storage engine: {}: {}: {}", what, status.ToString(), advice));
}

void Database::OrDie(const absl::Status& status, std::string_view what) const {
  OrDie(ToLevelDb(status), what);
}

std::optional<std::string> GetFromTables(Database database, std::string_view key,
                                         const std::function<void()>& on_search) {
  std::optional<std::string> value(std::in_place);
  const KeyIndex::Found found = database.index->Find(key, *value);
  if (found == KeyIndex::Found::kAbsent || CachedOnly::HasMissed()) return std::nullopt;
  if (found == KeyIndex::Found::kValue) return value;
  if (on_search) on_search();
  const leveldb::Status status = database.db->Get({}, ToSlice(key), &*value);
  database.env->Drain();
  if (status.IsNotFound() || CachedOnly::HasMissed()) return std::nullopt;
  database.OrDie(status, "read");
  if (!status.ok()) return std::nullopt;  // under a CorruptionGuard
  return value;
}

std::optional<std::string> LevelDbView::Get(std::string_view key) const {
  std::string_view value;
  const WriteBuffer::Found found = FindIn(runs_, key, &value);
  if (found == WriteBuffer::Found::kValue) return std::string(value);
  if (found == WriteBuffer::Found::kDelete) return std::nullopt;
  if (!tables_->pinned()) {
    std::optional<std::string> row = GetFromTables(database_, key);
    if (!tables_->pinned()) return row;
  }
  const std::unique_ptr<Iterator> it = NewIterator();
  it->SetBounds(key, std::string(key) + '\0');
  it->Seek(key);
  if (!it->Valid() || it->key() != key) return std::nullopt;
  return std::string(it->value());
}

std::unique_ptr<Iterator> LevelDbView::NewIterator() const {
  WriteBuffer::Runs runs = runs_;
  if (runs.dead_spans) runs.known = runs.dead_spans->Known();
  std::unique_ptr<Iterator> tables = NewTableIterator(database_, tables_.get(), runs);
  return MergeOver(std::move(runs), std::move(tables));
}

}  // namespace conclave::kv
