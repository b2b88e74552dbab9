#include "kvstore/backup/backup_image.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/backup/walk_image.h"
#include "kvstore/proto/auth_change.pb.h"
#include "kvstore/proto/lease.pb.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

using mvccpb::KeyValue;

// The whole image, read by `bytes` at a time; `meanwhile` runs after each piece.
template <typename Meanwhile>
std::string ReadImage(TestStore& store, size_t bytes, Meanwhile meanwhile) {
  const StoreView view = store->ViewAll();
  BackupImage image(view);
  std::string read;
  while (!image.complete()) {
    const absl::StatusOr<std::string> piece = image.Read(view, bytes);
    if (!piece.ok()) ADD_FAILURE() << piece.status();
    if (!piece.ok()) break;
    read += *piece;
    meanwhile();
  }
  EXPECT_EQ(read.size(), image.size());
  return read;
}

WalkedImage Walk(const std::string& image) {
  absl::StatusOr<WalkedImage> walked = ImageWalker::Walk(image);
  EXPECT_TRUE(walked.ok()) << walked.status();
  return walked.ok() ? *std::move(walked) : WalkedImage();
}

WalkedImage Save(TestStore& store) {
  return Walk(ReadImage(store, 100'000, [] {}));
}

// "main.sub key=value create/version/lease", or "main.sub key deleted", of each record.
std::vector<std::string> Lines(const WalkedImage& image) {
  std::vector<std::string> lines;
  for (const auto& [key, value] : image.buckets.at("key")) {
    const std::optional<RevisionKey> at = ParseRevisionKey(key);
    KeyValue kv;
    if (!at || !kv.ParseFromString(value)) return {"no record"};
    std::string line = fmt::format("{}.{} {}", at->revision.main, at->revision.sub, kv.key());
    if (at->is_delete) {
      const bool bare = kv.mod_revision() == 0 && kv.value().empty();
      line += bare ? " deleted" : " deleted, and more";
    } else {
      EXPECT_EQ(kv.mod_revision(), at->revision.main);
      line +=
          fmt::format("={} {}/{}/{}", kv.value(), kv.create_revision(), kv.version(), kv.lease());
    }
    lines.push_back(std::move(line));
  }
  return lines;
}

std::string Mark(const WalkedImage& image, std::string_view name) {
  for (const auto& [key, value] : image.buckets.at("meta")) {
    if (key != name) continue;
    const std::optional<RevisionKey> at = ParseRevisionKey(value);
    return at ? fmt::format("{}.{}", at->revision.main, at->revision.sub) : "no revision";
  }
  return "none";
}

using Lined = std::vector<std::string>;

TEST(BackupImageTest, EmptyStore) {
  TestStore store;
  const WalkedImage image = Save(store);
  EXPECT_TRUE(image.buckets.at("key").empty());
  EXPECT_TRUE(image.buckets.at("meta").empty());
  EXPECT_EQ(image.buckets.at("auth"),
            (WalkedImage::Records{{"authEnabled", std::string(1, '\0')},
                                  {"authRevision", std::string("\0\0\0\0\0\0\0\1", 8)}}));
  EXPECT_LT(image.pages, 30u);
}

TEST(BackupImageTest, KeysWithTheirHistory) {
  TestStore store;
  ASSERT_TRUE(store.Grant(77).ok());
  ASSERT_TRUE(store.Put("a", "1").ok());
  ASSERT_TRUE(store.Put("b", "", 77).ok());
  ASSERT_TRUE(store.Put("a", "2").ok());
  EXPECT_EQ(store.Delete("a", "c"), 2);
  ASSERT_TRUE(store.Put("a", "3").ok());
  const WalkedImage image = Save(store);
  EXPECT_EQ(Lines(image), (Lined{"2.0 a=1 2/1/0", "3.0 b= 3/1/77", "4.0 a=2 2/2/0", "5.0 a deleted",
                                 "5.1 b deleted", "6.0 a=3 6/1/0"}));
  EXPECT_EQ(image.buckets.at("key").front().first,
            std::string("\0\0\0\0\0\0\0\2_\0\0\0\0\0\0\0\0", 17));
}

TEST(BackupImageTest, CompactionLeavesBothMarks) {
  StoreOptions options;
  options.compaction_batch = 1;
  TestStore store(EngineKind::kMemory, options);
  for (const char* value : {"1", "2", "3"}) ASSERT_TRUE(store.Put("a", value).ok());  // 2 to 4
  ASSERT_TRUE(store.Put("b", "1").ok());                                              // 5
  EXPECT_EQ(store.Delete("b"), 1);                                                    // 6
  ASSERT_TRUE(store.Compact(3).ok());
  store.CompactFully();
  ASSERT_TRUE(store.Compact(6).ok());
  const WalkedImage before = Save(store);
  EXPECT_EQ(Mark(before, kFinishedCompactionKey), "3.0");
  EXPECT_EQ(Mark(before, kScheduledCompactionKey), "6.0");
  EXPECT_EQ(Lines(before).size(), 4u);
  store.CompactFully();
  const WalkedImage after = Save(store);
  EXPECT_EQ(Mark(after, kFinishedCompactionKey), "6.0");
  EXPECT_EQ(Mark(after, kScheduledCompactionKey), "6.0");
  EXPECT_EQ(Lines(after), (Lined{"4.0 a=3 2/3/0", "6.0 b deleted"}));
}

TEST(BackupImageTest, LeasesInTheOrderOfTheirBytes) {
  TestStore store;
  const std::vector<int64_t> ids = {1, 300, -2, -1};  // ascending as etcd has them
  for (const int64_t id : {-1, 300, -2, 1}) ASSERT_TRUE(store.Grant(id).ok());
  const WalkedImage image = Save(store);
  std::vector<int64_t> found;
  for (const auto& [key, value] : image.buckets.at("lease")) {
    leasepb::Lease lease;
    ASSERT_TRUE(lease.ParseFromString(value));
    EXPECT_EQ(LoadOrdered64(key.data()), static_cast<uint64_t>(lease.id()));
    EXPECT_EQ(lease.ttl(), 60);
    found.push_back(lease.id());
  }
  EXPECT_EQ(found, ids);
}

TEST(BackupImageTest, AStoredNameThatIsTooLongIsAnError) {
  TestStore store;
  conclavepb::AuthChange change;
  change.mutable_role_add()->set_name(std::string(kBoltKeyBytesMax + 1, 'r'));
  ASSERT_TRUE(store.Run(CommandKind::kAuth, change).status.ok());
  const StoreView view = store->ViewAll();
  EXPECT_TRUE(absl::IsFailedPrecondition(BackupImage(view).Read(view, 1 << 20).status()));
}

TEST(BackupImageTest, UsersAndRoles) {
  TestStore store;
  const auto change = [&](const conclavepb::AuthChange& wanted) {
    EXPECT_TRUE(store.Run(CommandKind::kAuth, wanted).status.ok());
  };
  for (const char* name : {"root", "ann"}) {
    conclavepb::AuthChange add;
    add.mutable_user_add()->set_name(name);
    add.mutable_user_add()->set_hashedpassword("hash of " + std::string(name));
    change(add);
  }
  conclavepb::AuthChange role;
  role.mutable_role_add()->set_name("root");
  change(role);
  conclavepb::AuthChange grant;
  grant.mutable_user_grant_role()->set_user("root");
  grant.mutable_user_grant_role()->set_role("root");
  change(grant);
  conclavepb::AuthChange enable;
  enable.mutable_enable();
  change(enable);

  const WalkedImage image = Save(store);
  const WalkedImage::Records& users = image.buckets.at("authUsers");
  ASSERT_EQ(users.size(), 2u);
  EXPECT_EQ(users[0].first, "ann");
  authpb::User root;
  ASSERT_TRUE(root.ParseFromString(users[1].second));
  EXPECT_EQ(root.name() + " " + root.password() + " " + root.roles(0), "root hash of root root");
  ASSERT_EQ(image.buckets.at("authRoles").size(), 1u);
  EXPECT_EQ(image.buckets.at("authRoles")[0].first, "root");
  const WalkedImage::Records& settings = image.buckets.at("auth");
  EXPECT_EQ(settings[0].second, "\1");
  EXPECT_EQ(LoadOrdered64(settings[1].second.data()), store->auth().revision());
}

// ---- Against the store's own answers, at random. ----

class RandomBackupTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  void Change(int changes) {
    for (int i = 0; i < changes; ++i) {
      const std::string key = fmt::format("key{}", random_.Below(500));
      switch (random_.Below(12)) {
        case 0:
          store_.Delete(key, random_.OneIn(4) ? key + "~" : "");
          break;
        case 1:
          ASSERT_TRUE(store_.Put(key, std::string(random_.Below(30'000), 'l')).ok());
          break;
        default:
          ASSERT_TRUE(store_.Put(key, fmt::format("{}", i), random_.OneIn(3) ? -1 : 0).ok());
      }
    }
  }

  // What the file is to hold: the keys as of the compacted revision, then every event. `image` was
  // saved at the present revision.
  Lined Expected() {
    std::map<Revision, std::string> lines;
    const int64_t compacted = store_->compact_revision();
    etcdserverpb::RangeRequest all;
    all.set_key(std::string(1, '\0'));
    all.set_range_end(all.key());
    all.set_revision(compacted);
    const absl::StatusOr<etcdserverpb::RangeResponse> living = store_.Range(all);
    for (const KeyValue& kv : living->kvs()) {
      // The position in a revision of several keys shows in the events alone.
      if (kv.mod_revision() == compacted) continue;
      lines[{kv.mod_revision(), 0}] =
          fmt::format("{}.0 {}={} {}/{}/{}", kv.mod_revision(), kv.key(), kv.value(),
                      kv.create_revision(), kv.version(), kv.lease());
    }
    for (const auto& events : store_->ReadEvents(compacted, 1'000'000, 1'000'000'000)) {
      for (const Event& event : events->events) {
        const Record& record = event.record;
        lines[record.mod] = fmt::format("{}.{} {}", record.mod.main, record.mod.sub, event.key);
        lines[record.mod] += event.is_delete
                                 ? " deleted"
                                 : fmt::format("={} {}/{}/{}", record.value, record.create_revision,
                                               record.version, record.lease);
      }
    }
    Lined expected;
    for (auto& [revision, line] : lines) expected.push_back(std::move(line));
    return expected;
  }

  Random random_{7};
  TestStore store_{GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Engines, RandomBackupTest,
                         ::testing::Values(EngineKind::kMemory, EngineKind::kLevelDb), EngineName);

TEST_P(RandomBackupTest, HoldsExactlyOneRevision) {
  ASSERT_TRUE(store_.Grant(-1).ok());
  for (int round = 0; round < 4; ++round) {
    Change(1500);
    ASSERT_TRUE(store_.Compact(store_->revision() - 700).ok());
    store_.CompactFully();
    const Lined expected = Expected();
    // What happens meanwhile is in no piece.
    const std::string image = ReadImage(store_, 50'000, [this] {
      Change(3);
      if (random_.OneIn(5)) store_.Compact(store_->revision()).IgnoreError();
      store_->CompactStep();
    });
    EXPECT_EQ(Lines(Walk(image)), expected);
    store_.CompactFully();
  }
}

// The records that take up the most beside what is counted: of small keys with the longest numbers.
TEST(BackupImageTest, SmallRecordsFit) {
  TestStore store;
  ASSERT_TRUE(store.Grant(-1).ok());
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(store.Apply(CommandKind::kPut, TestStore::PutRequest("k", "", -1)).status.ok());
  }
  store->Commit();
  EXPECT_EQ(Save(store).buckets.at("key").size(), 20'000u);
}

}  // namespace
}  // namespace conclave::kv
