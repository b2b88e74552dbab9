#include "kvstore/engine/table_state.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/probe.h"
#include "kvstore/engine/cached_only.h"

namespace conclave::kv {
namespace {

// Views read much and once, so their blocks would only evict those that others read repeatedly.
std::unique_ptr<leveldb::Iterator> NewUncachedIterator(leveldb::DB& db) {
  leveldb::ReadOptions options;
  options.fill_cache = false;
  return std::unique_ptr<leveldb::Iterator>(db.NewIterator(options));
}

}  // namespace

// Keeps a copy of its row, because other cursors may move the shared iterator.
class TableState::Cursor : public leveldb::Iterator {
 public:
  Cursor(std::shared_ptr<TableState> state, SharedIterator& shared)
      : state_(std::move(state)), shared_(shared) {
    ++shared_.cursors;
  }
  // An iterator never forgets an error. It then keeps counting as used, so new cursors avoid it.
  ~Cursor() override {
    if (Cursor::status().ok()) --shared_.cursors;
  }

  bool Valid() const override { return valid_; }
  leveldb::Slice key() const override { return key_; }
  leveldb::Slice value() const override { return value_; }
  leveldb::Status status() const override {
    const std::lock_guard lock(shared_.mutex);
    return shared_.it->status();
  }

  void SeekToFirst() override { Seek({}); }
  void SeekToLast() override {
    Move([](leveldb::Iterator& it) { it.SeekToLast(); });
  }
  void Seek(const leveldb::Slice& target) override {
    Move([&](leveldb::Iterator& it) { it.Seek(target); });
  }
  void Next() override { Step(&leveldb::Iterator::Next); }
  void Prev() override { Step(&leveldb::Iterator::Prev); }

 private:
  void Step(void (leveldb::Iterator::*step)()) {
    Move([&](leveldb::Iterator& it) {
      if (shared_.positioned_by != this) it.Seek(key_);
      if (it.Valid()) (it.*step)();
    });
  }

  template <typename Operation>
  void Move(Operation operation) {
    const std::lock_guard lock(shared_.mutex);
    leveldb::Iterator& it = *shared_.it;
    operation(it);
    shared_.positioned_by = this;
    valid_ = it.Valid();
    if (!valid_) return;
    const leveldb::Slice key = it.key();
    const leveldb::Slice value = it.value();
    key_.assign(key.data(), key.size());
    value_.assign(value.data(), value.size());
  }

  const std::shared_ptr<TableState> state_;  // owns shared_
  SharedIterator& shared_;
  bool valid_ = false;
  std::string key_;
  std::string value_;
};

void TableState::Pin() {
  for (SharedIterator& shared : shared_) shared.it = NewUncachedIterator(*db_);
  pinned_ = true;
}

std::unique_ptr<leveldb::Iterator> TableState::NewIterator() {
  if (!pinned_) {
    std::unique_ptr<leveldb::Iterator> it = NewUncachedIterator(*db_);
    if (!pinned_) return it;
  }
  // A miss would stay in the shared iterator as an error.
  if (CachedOnly* const cached_only = CachedOnly::Current()) {
    cached_only->Miss();
    return std::unique_ptr<leveldb::Iterator>(leveldb::NewEmptyIterator());
  }
  SIM_REACHED("kv.view.read_after_flush");
  const auto cursors = [](const SharedIterator& shared) { return shared.cursors.load(); };
  return std::make_unique<Cursor>(shared_from_this(),
                                  *std::ranges::min_element(shared_, {}, cursors));
}

}  // namespace conclave::kv
