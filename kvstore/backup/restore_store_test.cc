#include "kvstore/backup/restore_store.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "base/random.h"
#include "base/text.h"
#include "kvstore/backup/backup_image.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/snapshot_status.h"
#include "kvstore/engine/leveldb_loader.h"
#include "kvstore/errors.h"
#include "kvstore/testing/deep_field.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

using ::testing::HasSubstr;

std::string ImageOf(TestStore& store) {
  const StoreView view = store->ViewAll();
  BackupImage image(view);
  std::string bytes;
  while (!image.complete()) {
    absl::StatusOr<std::string> piece = image.Read(view, 1 << 20);
    EXPECT_TRUE(piece.ok()) << piece.status();
    if (!piece.ok()) break;
    bytes += *piece;
  }
  return bytes;
}

std::vector<etcdserverpb::Member> OneMember() {
  etcdserverpb::Member member;
  member.set_id(5);
  member.add_peerurls("http://m1:2380");
  return {member};
}

// A store that was made of an image.
class Restored {
 public:
  explicit Restored(const std::string& image, int64_t bump = 0) {
    EXPECT_TRUE(ReplaceFile(fs_, "/image", image).ok());
    const std::unique_ptr<File> file = *fs_.Open("/image", OpenMode::kReadOnly);
    absl::StatusOr<BoltReader> reader = BoltReader::Open(file.get(), image.size());
    EXPECT_TRUE(reader.ok()) << reader.status();
    // Some values go to value files, and the keys are sorted in several runs.
    LevelDbOptions options = StoreEngineOptions();
    options.values.bytes_min = 30;
    options.drained = true;
    result_ = RestoreStore(*reader,
                           {.members = OneMember(),
                            .position = {.index = 1, .term = 1, .configuration = "voters"},
                            .bump_revision = bump,
                            .sort_bytes = 2000},
                           **NewLevelDbLoader(&fs_, "/db", options));
    if (!result_.ok()) return;
    disk_.CrashAndLose();
    engine_ = *OpenLevelDbEngine(&fs_, "/db", options);
    auto opened = Store::Open(engine_.get(), {}, {});
    EXPECT_TRUE(opened.ok()) << opened.status();
    store_ = *std::move(opened);
  }
  const absl::StatusOr<RestoredStore>& result() const { return result_; }
  Store* operator->() { return store_.get(); }
  Store& operator*() { return *store_; }
  const Engine& engine() const { return *engine_; }

 private:
  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  std::unique_ptr<Engine> engine_;
  absl::StatusOr<RestoredStore> result_;
  std::unique_ptr<Store> store_;
};

std::string AllKeys(const Store& store, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  request.set_revision(revision);
  etcdserverpb::RangeResponse response;
  const absl::Status status = store.Range(request, &response);
  return status.ok() ? response.DebugString() : status.ToString();
}

// All that can be read of keys, as of each revision.
void ExpectSame(const Store& found, const Store& wanted) {
  EXPECT_EQ(found.revision(), wanted.revision());
  EXPECT_EQ(found.compact_revision(), wanted.compact_revision());
  for (int64_t revision = 1; revision <= wanted.revision(); ++revision) {
    ASSERT_EQ(AllKeys(found, revision), AllKeys(wanted, revision)) << "at " << revision;
  }
  EXPECT_EQ(found.HashKv(0)->hash, wanted.HashKv(0)->hash);
  EXPECT_EQ(found.Stats().keys, wanted.Stats().keys);
}

void ChangeAtRandom(TestStore& store, Random& random, int changes) {
  for (int i = 0; i < changes; ++i) {
    const std::string key = fmt::format("k{}", random.Below(20));
    if (random.Below(5) == 0) {
      store.Delete(key);
    } else {
      ASSERT_TRUE(
          store.Put(key, std::string(random.Below(50), 'v'), random.Below(3) == 0 ? 7 : 0).ok());
    }
  }
}

void CompactAll(Store& store) {
  while (store.CompactStep()) continue;
}

// Whatever has been compacted, and however far, all of it comes back, and the restored store
// compacts as the other one does.
TEST(RestoreStoreTest, KeepsKeysWithTheirHistory) {
  for (const uint64_t seed : {1, 2, 3, 4, 5, 6}) {
    SCOPED_TRACE(seed);
    Random random(seed);
    StoreOptions options;
    options.compaction_batch = 3;
    TestStore store(EngineKind::kMemory, options);
    ASSERT_TRUE(store.Grant(7).ok());
    ChangeAtRandom(store, random, 150);
    if (seed > 1) {
      ASSERT_TRUE(store.Compact(store->revision() - 70).ok());
      store.CompactFully();
    }
    ChangeAtRandom(store, random, 50);
    if (seed > 3) {
      ASSERT_TRUE(store.Compact(store->revision() - static_cast<int64_t>(random.Below(40))).ok());
      for (uint64_t steps = random.Below(8); steps > 0; --steps) store->CompactStep();
    }
    Restored restored(ImageOf(store));
    ASSERT_TRUE(restored.result().ok()) << restored.result().status();
    ExpectSame(*restored, *store);
    EXPECT_EQ(restored->lessor().Keys(7), store->lessor().Keys(7));

    CompactAll(*store);
    CompactAll(*restored);
    ExpectSame(*restored, *store);
    EXPECT_EQ(restored->KeptBytes(), store->KeptBytes());
  }
}

TEST(RestoreStoreTest, HasTheRowsThatCommandsWouldHaveWritten) {
  Random random(1);
  TestStore store;
  ASSERT_TRUE(store.Grant(7).ok());
  ChangeAtRandom(store, random, 400);
  for (int i = 0; i < 1000; ++i) {
    ASSERT_TRUE(store.Put(fmt::format("many{}{}", '\0', random.Next()), "value").ok());
  }
  Restored restored(ImageOf(store));
  const auto rows_of = [](const Engine& engine) {
    std::vector<std::pair<std::string, std::string>> rows;
    const std::unique_ptr<Iterator> it = engine.NewIterator();
    for (it->Seek(""); it->Valid(); it->Next()) {
      const bool is_same = it->key().find_first_of("ahpr") == 0 || it->key() == kKeptBytesKey;
      if (is_same) rows.emplace_back(it->key(), it->value());
    }
    return rows;
  };
  EXPECT_TRUE(rows_of(restored.engine()) == rows_of(store.engine()));

  // A count uses the totals of the buckets.
  for (const char digit : {'1', '5', '9'}) {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_range_end(fmt::format("many{}{}", '\0', digit));
    request.set_count_only(true);
    etcdserverpb::RangeResponse found;
    etcdserverpb::RangeResponse wanted;
    ASSERT_TRUE(restored->Range(request, &found).ok() && store->Range(request, &wanted).ok());
    EXPECT_EQ(found.count(), wanted.count());
  }
}

TEST(RestoreStoreTest, GoesOnAsAnyStore) {
  TestStore store;
  Random random(1);
  ASSERT_TRUE(store.Grant(7).ok());
  ChangeAtRandom(store, random, 100);
  Restored restored(ImageOf(store));
  ASSERT_TRUE(restored.result().ok()) << restored.result().status();
  EXPECT_EQ(restored->position(), (LogPosition{.index = 1, .term = 1, .configuration = "voters"}));
  ASSERT_EQ(restored->Members().size(), 1u);

  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  const size_t attached = restored->lessor().Keys(7).size();
  ASSERT_GT(attached, 0u);
  const int64_t keys = restored->Stats().keys;
  const Bytes command =
      EncodeCommand({CommandKind::kLeaseRevoke, 1, 1}, revoke.SerializeAsString());
  EXPECT_TRUE(restored->Apply(2, 1, command.view(), true).status.ok());
  restored->Commit();
  EXPECT_EQ(restored->Stats().keys, keys - static_cast<int64_t>(attached));
}

// Members compare these sums, and find out who has restored something else.
TEST(RestoreStoreTest, TheSameBackupGivesTheSameState) {
  TestStore store;
  ASSERT_TRUE(store.Put("a", "1").ok());
  const std::string image = ImageOf(store);
  ASSERT_TRUE(store.Put("a", "2").ok());
  const std::string later = ImageOf(store);
  Restored first(image);
  Restored second(image);
  Restored third(later);
  EXPECT_EQ(first->Hash(), second->Hash());
  EXPECT_EQ(first->chain(), second->chain());
  EXPECT_NE(first->chain(), third->chain());
}

TEST(RestoreStoreTest, KeepsUsersAndRoles) {
  TestStore store;
  conclavepb::AuthChange change;
  change.mutable_role_add()->set_name("reader");
  ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  for (const char* name : {"root", "ada"}) {
    change.mutable_user_add()->set_name(name);
    change.mutable_user_add()->set_hashedpassword("hash");
    AddDeepField(*change.mutable_user_add()->mutable_options());
    ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  }
  change.mutable_user_grant_role()->set_user("root");
  change.mutable_user_grant_role()->set_role("root");
  ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  change.mutable_enable();
  ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  Restored restored(ImageOf(store));
  ASSERT_TRUE(restored.result().ok()) << restored.result().status();
  EXPECT_EQ(restored.result()->users, 2u);
  EXPECT_TRUE(restored->auth().enabled());
  EXPECT_EQ(restored->auth().revision(), store->auth().revision());
  ASSERT_NE(restored->auth().FindUser("ada"), nullptr);
  EXPECT_EQ(restored->auth().FindUser("ada")->user().password(), "hash");
  EXPECT_NE(restored->auth().FindRole("reader"), nullptr);
}

TEST(RestoreStoreTest, ABumpEndsWhatWasBefore) {
  TestStore store;
  ASSERT_TRUE(store.Put("a", "1").ok());
  ASSERT_TRUE(store.Put("a", "2").ok());
  Restored restored(ImageOf(store), /*bump=*/1000);
  EXPECT_EQ(restored->revision(), 1003);
  EXPECT_EQ(restored->compact_revision(), 1003);
  EXPECT_THAT(AllKeys(*restored, 3), HasSubstr(std::string(MessageOf(ErrCompacted()))));
  CompactAll(*restored);
  EXPECT_THAT(AllKeys(*restored, 0), HasSubstr("mod_revision: 3"));
  Restored too_far(ImageOf(store), kRestoredRevisionMax);
  EXPECT_THAT(too_far.result().status().ToString(), HasSubstr("--bump-revision"));
}

TEST(SnapshotStatusTest, CountsWhatLives) {
  TestStore store;
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(store.Put(key, "1").ok());
  ASSERT_TRUE(store.Put("a", "2").ok());
  store.Delete("b");
  const std::string image = ImageOf(store);
  MemoryFileSystem fs;
  ASSERT_TRUE(ReplaceFile(fs, "/image", image).ok());
  const std::unique_ptr<File> file = *fs.Open("/image", OpenMode::kReadOnly);
  absl::StatusOr<BoltReader> reader = BoltReader::Open(file.get(), image.size());
  const absl::StatusOr<SnapshotStatus> status = ReadSnapshotStatus(*reader);
  ASSERT_TRUE(status.ok()) << status.status();
  EXPECT_EQ(status->revision, 6);
  EXPECT_EQ(status->keys, 2u);
  EXPECT_EQ(status->size_bytes, image.size());
}

}  // namespace
}  // namespace conclave::kv
