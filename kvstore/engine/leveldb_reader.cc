#include "kvstore/engine/leveldb_reader.h"

#include <fmt/format.h>

#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/merged_iterator.h"
#include "raft/base/check.h"

namespace conclave::kv {
namespace {

std::string_view FromSlice(const leveldb::Slice& slice) { return {slice.data(), slice.size()}; }

leveldb::ReadOptions Reading(const leveldb::Snapshot* snapshot) {
  leveldb::ReadOptions options;
  options.snapshot = snapshot;
  return options;
}

// Views are for what reads much and once: its blocks would only drive out of the cache what others
// read again and again.
leveldb::ReadOptions Scanning(const leveldb::Snapshot* snapshot) {
  leveldb::ReadOptions options = Reading(snapshot);
  options.fill_cache = snapshot == nullptr;
  return options;
}

class LevelDbIterator : public Iterator {
 public:
  LevelDbIterator(Database database, const leveldb::Snapshot* snapshot)
      : database_(database), it_(database.db->NewIterator(Scanning(snapshot))) {}
  // LevelDB passes over a block that it cannot read, or ends there, and only the status tells.
  ~LevelDbIterator() override {
    if (!CachedOnly::HasMissed()) database_.OrDie(it_->status(), "scan");
  }

  void Seek(std::string_view target) override {
    it_->Seek(ToSlice(target));
    Load();
  }
  void SeekForPrev(std::string_view target) override {
    it_->Seek(ToSlice(target));
    if (!it_->Valid()) {
      it_->SeekToLast();
    } else if (FromSlice(it_->key()) != target) {
      it_->Prev();
    }
    Load();
  }
  void Next() override {
    it_->Next();
    Load();
  }
  void Prev() override {
    it_->Prev();
    Load();
  }
  std::string_view value() const override { return FromSlice(it_->value()); }

 private:
  void Load() {
    database_.env->Drain();
    it_->Valid() && !CachedOnly::HasMissed() ? StandOn(FromSlice(it_->key())) : StandNowhere();
  }

  const Database database_;
  const std::unique_ptr<leveldb::Iterator> it_;
};

}  // namespace

void Database::OrDie(const leveldb::Status& status, std::string_view what) const {
  if (status.ok()) return;
  if (status.IsCorruption() && *damaged) (*damaged)();
  Fatal(fmt::format("storage engine: {}: {}: {}", what, status.ToString(),
                    status.IsCorruption() ? "restart this member to rebuild its store"
                                          : "fix the system error, then restart this member"));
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
  return value;
}

std::unique_ptr<Iterator> NewTableIterator(Database database, const leveldb::Snapshot* snapshot) {
  return std::make_unique<LevelDbIterator>(database, snapshot);
}

std::optional<std::string> LevelDbView::Get(std::string_view key) const {
  std::string_view value;
  const WriteBuffer::Found found = FindIn(runs_, key, &value);
  if (found == WriteBuffer::Found::kNothing) return GetFromTables(database_, snapshot_, key);
  if (found == WriteBuffer::Found::kDelete) return std::nullopt;
  return std::string(value);
}

std::unique_ptr<Iterator> LevelDbView::NewIterator() const {
  return MergeOver(runs_, NewTableIterator(database_, snapshot_));
}

}  // namespace conclave::kv
