// The engine with its threads against a map. Tables are small and keys fill a block, so that a
// table would often end between two versions of a row if LevelDB kept both for a view.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "base/posix_executor.h"
#include "base/random.h"
#include "base/test_scale.h"
#include "kvstore/engine/leveldb_engine.h"

namespace conclave::kv {
namespace {

constexpr uint64_t kKeys = 200;
constexpr size_t kKeyBytes = 16 << 10;

using Model = std::map<uint64_t, std::string>;

std::string LongKey(uint64_t number) {
  return fmt::format("p{:04}", number).append(kKeyBytes, '.');
}

void ExpectRows(const EngineReader& reader, const Model& model) {
  const std::unique_ptr<Iterator> it = reader.NewIterator();
  it->Seek("p");
  for (uint64_t number = 0; number < kKeys; ++number) {
    const auto row = model.find(number);
    const auto value = row == model.end() ? std::nullopt : std::optional(row->second);
    ASSERT_EQ(reader.Get(LongKey(number)), value) << "key " << number;
    if (!value) continue;
    ASSERT_TRUE(it->Valid() && it->key() == LongKey(number) && it->value() == value) << number;
    it->Next();
  }
  ASSERT_FALSE(it->Valid() && it->key().starts_with('p'));
}

// Moves more iterators in turn than a pinned view has of LevelDB's.
void ExpectIndependentIterators(const EngineReader& reader, const Model& model, Random random) {
  if (model.empty()) return;
  std::vector<std::pair<std::unique_ptr<Iterator>, Model::const_iterator>> all(50);
  for (auto& [it, row] : all) {
    row = std::next(model.begin(), static_cast<int>(random.Below(model.size())));
    it = reader.NewIterator();
    it->Seek(LongKey(row->first));
  }
  for (int step = 0; step < 100; ++step) {
    auto& [it, row] = all[random.Below(all.size())];
    if (row != model.begin() && random.OneIn(2)) {
      it->Prev();
      --row;
    } else if (std::next(row) != model.end()) {
      it->Next();
      ++row;
    }
    ASSERT_TRUE(it->Valid() && it->key() == LongKey(row->first) && it->value() == row->second);
  }
}

class ModelRun {
 public:
  explicit ModelRun(uint64_t seed) : random_(seed) { Reopen(); }
  ~ModelRun() { CloseViews(); }

  void Step() {
    const uint64_t choice = random_.Below(20);
    if (choice < 8) return Write(/*deletes=*/choice < 4);
    if (choice < 12) return OpenView();
    if (choice < 14) return CloseViews();
    if (choice < 18) {
      const uint64_t first = random_.Below(kKeys);
      engine_->Reclaim(LongKey(first), LongKey(random_.Between(first, kKeys)));
    } else {
      CloseViews();
      choice == 18 ? Reopen() : Purge();
    }
    ExpectRows(*engine_, model_);
  }

 private:
  struct HeldView {
    std::unique_ptr<EngineView> view;
    Model model;
  };

  void Write(bool deletes) {
    const uint64_t count = random_.OneIn(2) ? 1 : random_.Between(kKeys / 2, kKeys);
    const uint64_t first = random_.Between(0, kKeys - count);
    WriteBatch batch;
    for (uint64_t number = first; number < first + count; ++number) {
      if (deletes) {
        batch.Delete(LongKey(number));
        model_.erase(number);
      } else {
        batch.Put(LongKey(number), model_[number] = std::to_string(revision_));
      }
    }
    // A purge has work only after a delete of history.
    batch.Delete(fmt::format("r{:08}", revision_));
    batch.Put(fmt::format("r{:08}", ++revision_), "event");
    engine_->Write(batch);
    if (random_.OneIn(2)) engine_->Flush();
  }

  // Another thread reads the view while later steps flush and merge.
  void OpenView() {
    views_.push_back({engine_->NewView(), model_});
    if (!reader_) reader_.emplace("reader", Scheduling::kBulk);
    reader_->Post([&held = views_.back()] { ExpectRows(*held.view, held.model); });
  }

  void CloseViews() {
    for (const HeldView& held : views_) {
      ExpectRows(*held.view, held.model);
      ExpectIndependentIterators(*held.view, held.model, Random(random_.Next()));
    }
    reader_.reset();
    views_.clear();
  }

  void Purge() {
    Engine::PurgeResult result = engine_->Purge();
    while (!result()) {
      absl::SleepFor(absl::Milliseconds(1));  // tidy: allow(determinism) waits for real threads
    }
    EXPECT_EQ(result(), absl::OkStatus());
  }

  void Reopen() {
    if (engine_) engine_->Flush();
    engine_.reset();
    disk_.CrashAndLose();
    LevelDbOptions options;
    options.history_from = "r";
    options.table_bytes = 1 << 20;
    options.write_buffer_bytes = 1 << 20;
    options.write_back_bytes = 0;  // compactions are then not throttled
    options.first_compaction_after = {};
    engine_ = *OpenLevelDbEngine(&fs_, "db", options);
  }

  Random random_;
  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  std::unique_ptr<Engine> engine_;
  Model model_;
  uint64_t revision_ = 0;
  std::deque<HeldView> views_;
  std::optional<PosixExecutor> reader_;
};

TEST(LevelDbModelTest, DeletedRowsStayDeletedUnderViewsAndMerges) {
  for (int seed = 1; seed <= Scaled(6); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    ModelRun run(seed);
    for (int step = 0; step < 100 && !HasFailure(); ++step) run.Step();
  }
}

}  // namespace
}  // namespace conclave::kv
