#include "kvstore/engine/leveldb_reader.h"

#include <fmt/format.h>

#include "base/check.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/merged_iterator.h"
#include "kvstore/engine/table_iterator.h"

namespace conclave::kv {
namespace {

leveldb::ReadOptions Reading(const leveldb::Snapshot* snapshot) {
  leveldb::ReadOptions options;
  options.snapshot = snapshot;
  return options;
}

}  // namespace

uint64_t TableReaders::OpenView() {
  const std::lock_guard lock(mutex_);
  views_.insert(next_view_);
  return next_view_++;
}

void TableReaders::CloseView(uint64_t view) {
  const std::lock_guard lock(mutex_);
  views_.erase(view);
}

uint64_t TableReaders::NextView() const {
  const std::lock_guard lock(mutex_);
  return next_view_;
}

bool TableReaders::HasViewBefore(uint64_t view) const {
  const std::lock_guard lock(mutex_);
  return !views_.empty() && *views_.begin() < view;
}

void Database::OrDie(const leveldb::Status& status, std::string_view what) const {
  if (status.ok()) return;
  std::string_view advice = "fix the system error, then restart this member";
  if (status.IsCorruption()) {
    if (CorruptionGuard::AbsorbTable(absl::DataLossError(status.ToString()))) return;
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

std::optional<std::string> GetFromTables(Database database, const leveldb::Snapshot* snapshot,
                                         std::string_view key) {
  std::optional<std::string> value(std::in_place);
  const leveldb::Status status = database.db->Get(Reading(snapshot), ToSlice(key), &*value);
  database.env->Drain();
  if (status.IsNotFound() || CachedOnly::HasMissed()) return std::nullopt;
  database.OrDie(status, "read");
  if (!status.ok()) return std::nullopt;  // under a CorruptionGuard
  return value;
}

std::unique_ptr<Iterator> NewTableIterator(Database database, const leveldb::Snapshot* snapshot) {
  return NewTableIterator(database, snapshot, {});
}

std::optional<std::string> LevelDbView::Get(std::string_view key) const {
  std::string_view value;
  const WriteBuffer::Found found = FindIn(runs_, key, &value);
  if (found == WriteBuffer::Found::kNothing) return GetFromTables(database_, snapshot_, key);
  if (found == WriteBuffer::Found::kDelete) return std::nullopt;
  return std::string(value);
}

std::unique_ptr<Iterator> LevelDbView::NewIterator() const {
  WriteBuffer::Runs runs = runs_;
  if (runs.dead_spans) runs.known = runs.dead_spans->Known();
  std::unique_ptr<Iterator> tables = NewTableIterator(database_, snapshot_, runs);
  return MergeOver(std::move(runs), std::move(tables));
}

}  // namespace conclave::kv
