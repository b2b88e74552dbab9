// Stores that LevelDB's loader has written from a snapshot of another member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "kvstore/engine/leveldb_loader.h"
#include "kvstore/engine/manifest_tables.h"
#include "kvstore/engine/snapshot.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/testing/large_values_fixture.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

class LoadedEngineTest : public ::testing::Test {
 protected:
  static constexpr int kKeys = 200;

  LoadedEngineTest() {
    PutLargeValues(source_, kKeys, 0);
    for (int i = 0; i < 500; ++i) EXPECT_TRUE(source_.Put(std::to_string(i * 7), "small").ok());
    source_.Delete("7");
  }

  static std::string RowsOf(const Engine& engine) {
    return SnapshotReader(engine.NewView()).Next("", SIZE_MAX);
  }

  // Copies the source and flushes the copy. Returns the bytes that were sent.
  absl::StatusOr<uint64_t> Copy(bool sends_pointers) {
    auto loader = NewLevelDbLoader(&fs_, "db", options_);
    if (!loader.ok()) return loader.status();
    SnapshotReader reader(source_.engine().NewView());
    if (sends_pointers) reader.SendPointers("r", (*loader)->pointer_bytes_min());
    uint64_t bytes = 0;
    for (SnapshotWriter writer(loader->get()); !writer.finished();) {
      const std::string chunk = reader.Next(writer.last_key(), 50'000);
      bytes += chunk.size();
      if (absl::Status status = writer.Write(chunk); !status.ok()) return status;
    }
    const absl::StatusOr<Engine*> engine = (*loader)->Finish();
    if (!engine.ok()) return engine.status();
    (*engine)->Flush();
    if (absl::Status status = (*engine)->CheckSpace(); !status.ok()) return status;
    return bytes;
  }

  void ExpectSameAfterACrash() {
    disk_.CrashAndLose();
    const std::unique_ptr<Engine> engine = *OpenLevelDbEngine(&fs_, "db", options_);
    EXPECT_TRUE(RowsOf(*engine) == RowsOf(source_.engine()));
    EXPECT_EQ((*Store::Open(engine.get(), {}, {}))->Hash(), source_->Hash());
    // LevelDB finds these through the filters and the indexes of the tables.
    const std::unique_ptr<Iterator> it = source_.engine().NewIterator();
    for (it->Seek(""); it->Valid(); it->Next()) ASSERT_EQ(engine->Get(it->key()), it->value());
  }

  TestStore source_{EngineKind::kLevelDb, {}, LargeValueOptions()};
  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  LevelDbOptions options_ = LargeValueOptions();
};

TEST_F(LoadedEngineTest, ALargeValueIsSentOnce) {
  EXPECT_LT(*Copy(/*sends_pointers=*/true), kKeys * kLargeValueBytes * 11 / 10);
  ExpectSameAfterACrash();
}

TEST_F(LoadedEngineTest, AValueThatAnEarlierReleaseSendsTwiceIsStoredOnce) {
  EXPECT_GT(*Copy(/*sends_pointers=*/false), 2 * kKeys * kLargeValueBytes);
  EXPECT_LT(BytesEndingIn(fs_, ""), kKeys * kLargeValueBytes * 11 / 10);
  ExpectSameAfterACrash();
}

TEST_F(LoadedEngineTest, AValueThatTheReceiverKeepsInItsRowsIsNotSentAsAPointer) {
  options_.values.bytes_min = 2 * kLargeValueBytes;
  ASSERT_TRUE(Copy(/*sends_pointers=*/true).ok());
  ExpectSameAfterACrash();
}

TEST_F(LoadedEngineTest, ReleasesWithoutValueFilesRejectIt) {
  ASSERT_TRUE(Copy(/*sends_pointers=*/true).ok());
  options_.values = {};
  EXPECT_THAT(*(*OpenLevelDbEngine(&fs_, "db", options_))->Get(kFormatKey),
              testing::StartsWith("8+"));
}

TEST_F(LoadedEngineTest, TheManifestMayHaveManyBlocks) {
  for (const char* key : {"a", "b", "c"}) {
    ASSERT_TRUE(source_.Put(std::string(key).append(40'000, 'k'), "value").ok());
  }
  options_.table_bytes = 10'000;
  ASSERT_TRUE(Copy(/*sends_pointers=*/true).ok());
  EXPECT_GT(ReadManifest(fs_, "db").value().size(), 10u);
  ExpectSameAfterACrash();
}

TEST_F(LoadedEngineTest, AFullDiskIsAnErrorAtAnyMoment) {
  options_.waits_for_space = false;
  absl::Status status;
  int room = 0;
  do {
    ASSERT_TRUE(fs_.RemoveTree("db").ok());
    disk_.SetFault([left = room++](auto operation, const std::string&) mutable {
      const bool is_full = operation == MemoryFileSystem::Operation::kWrite && --left < 0;
      return is_full ? absl::ResourceExhaustedError("no space left") : absl::OkStatus();
    });
    status = Copy(/*sends_pointers=*/true).status();
    ASSERT_TRUE(status.ok() || absl::IsResourceExhausted(status)) << status;
  } while (!status.ok());
  EXPECT_GT(room, 10);
  disk_.SetFault(nullptr);
  ExpectSameAfterACrash();
}

TEST_F(LoadedEngineTest, APeerCannotWriteTheRowsOfTheEngine) {
  const std::unique_ptr<EngineLoader> loader = *NewLevelDbLoader(&fs_, "db", options_);
  loader->Add({"\0values", 7}, "list");
  EXPECT_TRUE(absl::IsDataLoss(loader->EndBatch()));
}

}  // namespace
}  // namespace conclave::kv
