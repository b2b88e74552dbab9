// The defects of LevelDB 1.23 that the engine works around (docs/internals/storage.md).
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>

#include "absl/time/clock.h"
#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/leveldb_engine.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/manifest_tables.h"
#include "kvstore/engine/table_file.h"
#include "leveldb/db.h"

namespace conclave::kv {
namespace {

using Operation = MemoryFileSystem::Operation;

class LevelDbDefectsTest : public ::testing::Test {
 protected:
  void Open() {
    engine_.reset();
    LevelDbOptions options;
    options.write_buffer_bytes = 1;  // each write starts a flush
    engine_ = *OpenLevelDbEngine(&fs_, "db", options);
  }
  void StartPut(const std::string& key) {
    WriteBatch batch;
    batch.Put(key, "value");
    engine_->Write(batch);
  }
  void Put(const std::string& key) {
    StartPut(key);
    engine_->Flush();
  }
  ManifestTables Tables() { return ReadManifest(fs_, "db").value_or(ManifestTables()); }

  // Puts keys, and deletes them under a snapshot, as earlier releases did.
  void WriteSplitDelete() {
    LevelDbEnv env(&fs_);
    env.SetCompactionRules({.is_due = [] { return true; }, .pace = nullptr});
    LevelDbLogger logger(nullptr);
    leveldb::Options options;
    options.env = &env;
    options.info_log = &logger;
    options.create_if_missing = true;
    options.compression = leveldb::kNoCompression;
    leveldb::DB* db = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options, "db", &db).ok());
    const std::unique_ptr<leveldb::DB> owner(db);
    const auto key = [](int number) { return fmt::format("p{:03}", number).append(5000, '.'); };
    for (int number = 0; number < 300; ++number) db->Put({}, key(number), "value");
    db->CompactRange(nullptr, nullptr);
    const leveldb::Snapshot* const snapshot = db->GetSnapshot();
    for (int number = 0; number < 300; ++number) db->Delete({}, key(number));
    db->CompactRange(nullptr, nullptr);
    db->ReleaseSnapshot(snapshot);
  }

  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  std::atomic<bool> armed_ = false;
  std::unique_ptr<Engine> engine_;
};

TEST_F(LevelDbDefectsTest, ATombstoneThatWasSplitFromItsValueKeepsHidingIt) {
  WriteSplitDelete();
  const ManifestTables tables = Tables();
  ASSERT_EQ(tables.size(), 2u);
  const ManifestTable& first = tables.begin()->second;
  ASSERT_TRUE(first.last == tables.rbegin()->second.first);
  Open();
  EXPECT_EQ(Tables().size(), 3u) << "the second tombstone must be durable before any compaction";
  Put(first.first);
  engine_->Reclaim(first.first, first.first);
  EXPECT_FALSE(Tables().contains(tables.begin()->first));
  Open();
  EXPECT_EQ(engine_->Get(first.last), std::nullopt);
}

TEST_F(LevelDbDefectsTest, AFlushDoesNotOverlapTheOutputOfARangeCompaction) {
  disk_.SetFault([this](Operation operation, const std::string&) {
    if (operation == Operation::kCreate && armed_.exchange(false)) {
      StartPut("m");
      absl::SleepFor(absl::Milliseconds(200));  // tidy: allow(determinism) lets the flush begin
    }
    return absl::OkStatus();
  });
  Open();
  for (const char* key : {"a", "z", "a", "z"}) Put(key);  // two tables on each of levels 1 and 2
  armed_ = true;
  engine_->Reclaim("a", "z");
  engine_->Flush();
  Open();
  for (const char* key : {"a", "m", "z"}) EXPECT_EQ(engine_->Get(key), "value");
}

TEST_F(LevelDbDefectsTest, AManifestRecordThatFoundNoSpaceIsNotWrittenLater) {
  LevelDbEnv env(&fs_);
  leveldb::WritableFile* file = nullptr;
  ASSERT_TRUE(env.CreateDir("db").ok() && env.NewWritableFile("db/MANIFEST-1", &file).ok());
  const std::unique_ptr<leveldb::WritableFile> owner(file);
  disk_.SetFault([](Operation, const std::string&) { return absl::ResourceExhaustedError(""); });
  EXPECT_FALSE(file->Append("flush").ok() && file->Sync().ok());
  disk_.SetFault(nullptr);
  EXPECT_FALSE(file->Append("retry").ok() && file->Sync().ok());
  EXPECT_EQ(disk_.Contents("db/MANIFEST-1"), "");
}

TEST_F(LevelDbDefectsTest, AFooterThatNamesAHugeBlockIsCorruption) {
  Open();
  Put("key");
  engine_.reset();
  const std::string path = TablePath("db", Tables().begin()->first);
  disk_.Damage(path, disk_.Contents(path).size() - kTableFooterBytes,
               "\x01\x01\x01\xff\xff\xff\xff\xff\xff\xff\x7f");
  Open();
  CorruptionGuard guard;
  engine_->Get("key");
  EXPECT_TRUE(absl::IsDataLoss(guard.status()));
}

}  // namespace
}  // namespace conclave::kv
