#include "server/backup/restore/restore_member.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/sha.h>

#include <array>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "base/net/event_loop.h"
#include "base/posix_clock.h"
#include "base/posix_file_system.h"
#include "base/text.h"
#include "kvstore/backup/backup_image.h"
#include "kvstore/restored_revision.h"
#include "kvstore/testing/test_store.h"
#include "raft/core/configuration.h"
#include "server/config/command_line.h"
#include "server/config/join_flags.h"
#include "server/offline_store.h"
#include "server/storage.h"

namespace conclave::server {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

// What `snapshot save` makes of a store with a few keys.
std::string SavedSnapshot(const std::string& value = "1") {
  kv::TestStore store;
  for (const char* key : {"a", "b", "c"}) EXPECT_TRUE(store.Put(key, value).ok());
  const kv::StoreView view = store->ViewAll();
  kv::BackupImage image(view);
  std::string bytes;
  while (!image.complete()) bytes += *image.Read(view, 1 << 20);
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  return bytes.append(reinterpret_cast<const char*>(digest.data()), digest.size());
}

class RestoreMemberTest : public ::testing::Test {
 protected:
  RestoreMemberTest() {
    std::string path = ::testing::TempDir() + "restore-XXXXXX";
    EXPECT_NE(mkdtemp(path.data()), nullptr);
    home_ = path;
    EXPECT_TRUE(ReplaceFile(fs_, home_ + "/saved", SavedSnapshot()).ok());
  }
  ~RestoreMemberTest() override { EXPECT_TRUE(fs_.RemoveTree(home_).ok()); }

  ServerConfig Config(const std::string& name, std::vector<std::string> more = {}) {
    more.insert(more.end(), {"--name=" + name, "--data-dir=" + home_ + "/" + name,
                             "--initial-cluster=m1=http://h:1,m2=http://h:2,m3=http://h:3",
                             "--initial-advertise-peer-urls=http://h:" + name.substr(1)});
    absl::StatusOr<ParseOutcome> parsed = ParseCommandLine(more, {}, nullptr);
    EXPECT_TRUE(parsed.ok()) << parsed.status();
    return parsed->config;
  }
  absl::StatusOr<kv::RestoredStore> Restore(const std::string& name,
                                            const std::string& snapshot = "saved") {
    return RestoreMember(fs_, Config(name), {.snapshot = home_ + "/" + snapshot});
  }
  std::string ErrorOf(const std::string& name, const std::string& snapshot = "saved") {
    return std::string(MessageOf(Restore(name, snapshot).status()));
  }
  // As the server does.
  absl::StatusOr<Storage> Open(const ServerConfig& config) {
    const auto nobody_asks = [] { return absl::InternalError("a member with data asks nobody"); };
    return OpenStorage(
        fs_, config,
        {.of_new = nobody_asks,
         .of_misled = [&](const Identity&) { return absl::StatusOr<Identity>(nobody_asks()); }},
        &lane_, /*seed=*/1);
  }
  // Ends a member: its log must be let go before its file system is used again.
  void Close(Storage& storage) {
    storage.member.store.reset();
    storage.member.engine.reset();
    CloseLog(fs_, std::move(storage.member.wal));
    storage.data_dir.reset();
  }

  std::string home_;
  PosixFileSystem fs_{{.sync = false}};
  PosixClock clock_;
  EventLoop lane_{&clock_};  // stands still, as it does when a server starts
};

TEST_F(RestoreMemberTest, AllMembersStartWithTheSameState) {
  std::vector<uint32_t> hashes;
  for (const char* name : {"m1", "m2", "m3"}) {
    SCOPED_TRACE(name);
    const absl::StatusOr<kv::RestoredStore> restored = Restore(name);
    ASSERT_TRUE(restored.ok()) << restored.status();
    EXPECT_EQ(restored->revision, 4);
    EXPECT_EQ(restored->keys, 3);
    absl::StatusOr<Storage> storage = Open(Config(name));
    ASSERT_TRUE(storage.ok()) << storage.status();
    hashes.push_back(storage->member.store->Hash());
    EXPECT_THAT(storage->member.store->Members(), SizeIs(3));
    const raft::RecoveredState& log = storage->member.recovered.core;
    EXPECT_EQ(log.applied, raft::LogIndex(1));
    EXPECT_EQ(log.snapshot_index, raft::LogIndex(1));  // a log from 0 would need no snapshot
    EXPECT_EQ(log.hard_state.term, raft::Term(1));
    EXPECT_FALSE(log.reset_log);
    EXPECT_THAT(log.configuration.voters, SizeIs(3));
    Close(*storage);
  }
  EXPECT_EQ(hashes[0], hashes[1]);
  EXPECT_EQ(hashes[0], hashes[2]);
}

TEST_F(RestoreMemberTest, TheClusterIdDependsOnTheRestoredState) {
  const std::string saved = SavedSnapshot();
  ASSERT_TRUE(ReplaceFile(fs_, home_ + "/bare", saved.substr(0, saved.size() - 32)).ok());
  ASSERT_TRUE(ReplaceFile(fs_, home_ + "/other", SavedSnapshot("2")).ok());
  const auto id_after = [this](const std::string& name, RestoreRequest request) {
    const ServerConfig config = Config(name);
    request.snapshot = home_ + "/" + request.snapshot;
    EXPECT_TRUE(fs_.RemoveTree(config.data_dir).ok());
    EXPECT_TRUE(RestoreMember(fs_, config, request).ok());
    return DecodeIdentity(*ReadFile(fs_, config.data_dir + "/member/identity.json"))->cluster_id;
  };
  const uint64_t id = id_after("m1", {.snapshot = "saved"});
  EXPECT_NE(id, InitialIdentity(Config("m1"))->cluster_id);
  EXPECT_EQ(id, id_after("m2", {.snapshot = "saved"}));
  EXPECT_EQ(id, id_after("m2", {.snapshot = "bare", .digest = DigestCheck::kLeftOut}));
  EXPECT_NE(id, id_after("m2", {.snapshot = "other"}));
  EXPECT_NE(id, id_after("m2", {.snapshot = "saved", .bump_revision = 10}));
}

TEST_F(RestoreMemberTest, AMemberRestoredAloneWarnsThatItsFlagsDiffer) {
  const absl::StatusOr<ParseOutcome> alone =
      ParseCommandLine(std::vector<std::string>{"--data-dir=" + home_ + "/m2"}, {}, nullptr);
  ASSERT_TRUE(RestoreMember(fs_, alone->config, {.snapshot = home_ + "/saved"}).ok());
  absl::StatusOr<Storage> storage = Open(Config("m2"));
  ASSERT_TRUE(storage.ok()) << storage.status();
  EXPECT_THAT(storage->notes, Contains(HasSubstr("was restored as a cluster of one")));
  EXPECT_THAT(storage->notes, Contains(HasSubstr("--peer-urls=http://h:2")));
  Close(*storage);
}

TEST_F(RestoreMemberTest, RefusesAndLeavesNothing) {
  const std::string saved = *ReadFile(fs_, home_ + "/saved");
  std::string damaged = saved;
  damaged[5000] ^= 1;
  ASSERT_TRUE(ReplaceFile(fs_, home_ + "/damaged", damaged).ok());
  ASSERT_TRUE(ReplaceFile(fs_, home_ + "/bare", saved.substr(0, saved.size() - 32)).ok());
  EXPECT_THAT(ErrorOf("m1", "damaged"), HasSubstr("expected sha256"));
  EXPECT_THAT(ErrorOf("m1", "bare"), HasSubstr("snapshot missing hash"));
  EXPECT_THAT(ErrorOf("m1", "none"), HasSubstr("/none"));
  EXPECT_FALSE(fs_.Exists(home_ + "/m1"));
  EXPECT_TRUE(RestoreMember(fs_, Config("m1"),
                            {.snapshot = home_ + "/bare", .digest = DigestCheck::kLeftOut})
                  .ok());
  EXPECT_THAT(ErrorOf("m1"), HasSubstr("/m1 is not empty"));
}

// A process that was killed on the way must not leave what starts as an empty member.
TEST_F(RestoreMemberTest, AnInterruptedRestoreIsDoneAgain) {
  {
    const auto begun = DataDir::StartRestore(fs_, Config("m1"), "backup");
    ASSERT_TRUE(begun.ok()) << begun.status();
    ASSERT_TRUE(ReplaceFile(fs_, (*begun)->db() + "/db-current", "1\n").ok());
  }
  EXPECT_THAT(Open(Config("m1")).status().ToString(), HasSubstr("asks nobody"));
  const ServerConfig config = Config("m1");
  const auto opened = DataDir::Open(fs_, config, [&config] { return InitialIdentity(config); });
  EXPECT_THAT(opened.status().ToString(), HasSubstr("/m1 was interrupted"));
  EXPECT_TRUE(Restore("m1").ok());
}

constexpr int64_t kRestoreTimeMs = 1'800'000'000'000;

constexpr int64_t kHourMs = 3'600'000;

kv::RaisedRevision RaisedAt(int64_t known, int64_t now_ms, int64_t source_ms = 0) {
  return kv::RevisionAfterRestore(
      known, {.now_ms = now_ms, .source_ms = source_ms, .source_knows_slow_clock = true});
}

TEST(RevisionAfterRestoreTest, StaysShortForDecadesAndAboveLostWrites) {
  constexpr int64_t kYear2056Ms = 2'713'910'400'000;
  for (const int64_t now_ms : {kRestoreTimeMs, kYear2056Ms}) {
    const kv::RaisedRevision first = RaisedAt(4, now_ms);
    EXPECT_GT(first.revision, kv::kRestoreRevisionStep);
    EXPECT_LT(first.revision, kv::kFirstLongRevision);
    EXPECT_EQ(first.warning, "");
    for (const int64_t known : {int64_t{4}, first.revision + 9}) {
      EXPECT_EQ(RaisedAt(known, now_ms + 1000).revision, first.revision + 100'000);
    }
  }
}

TEST(RevisionAfterRestoreTest, KeepsMicrosecondsWhereTokensCouldFall) {
  const int64_t microseconds = kRestoreTimeMs * 1000;
  const kv::RestoreClock slow{.now_ms = kRestoreTimeMs, .rule = kv::RevisionClock::kSlow};
  for (const kv::RaisedRevision& raised : {kv::RevisionAfterRestore(4, {.now_ms = kRestoreTimeMs}),
                                           RaisedAt(microseconds - 1, kRestoreTimeMs),
                                           RaisedAt(kv::kFirstLongRevision / 2, kRestoreTimeMs),
                                           kv::RevisionAfterRestore(microseconds - 1, slow)}) {
    EXPECT_EQ(raised.revision, microseconds);
    EXPECT_THAT(raised.warning, HasSubstr("16 digits"));
  }
  EXPECT_EQ(kv::RevisionAfterRestore(4, slow).revision, RaisedAt(4, kRestoreTimeMs).revision);
}

TEST(RevisionAfterRestoreTest, PrefersEvidenceToAWrongClock) {
  const int64_t right = RaisedAt(4, kRestoreTimeMs).revision;
  const std::pair<kv::RaisedRevision, int64_t> cases[] = {
      {RaisedAt(4, 60'000), 4},
      {RaisedAt(4, (int64_t{1} << 53) / 1000), 4},
      {RaisedAt(4, 60'000, kRestoreTimeMs), right},
      {RaisedAt(4, kRestoreTimeMs - kHourMs, kRestoreTimeMs), right},
      {RaisedAt(right, kRestoreTimeMs - 8 * kHourMs), right},
      {RaisedAt(kRestoreTimeMs * 1000, kRestoreTimeMs), kRestoreTimeMs * 1000}};
  for (const auto& [raised, evidence] : cases) {
    EXPECT_EQ(raised.revision, evidence + kv::kRestoreRevisionStep);
    EXPECT_THAT(raised.warning, HasSubstr("may issue the same revisions"));
  }
}

// Earlier versions do not write the record.
TEST_F(RestoreMemberTest, TheRecordOfARestoreChangesNoHash) {
  const int64_t revision = kRestoreTimeMs * 1000;
  const std::string saved = home_ + "/saved";
  ASSERT_TRUE(
      RestoreMember(fs_, Config("m1"),
                    {.snapshot = saved, .clock = kv::RestoreClock{.now_ms = kRestoreTimeMs}})
          .ok());
  ASSERT_TRUE(
      RestoreMember(fs_, Config("m2"), {.snapshot = saved, .bump_revision = revision - 4}).ok());
  Storage with = Open(Config("m1")).value();
  Storage without = Open(Config("m2")).value();
  EXPECT_TRUE(kv::PrecedesRestore(*with.member.store, 4));
  EXPECT_FALSE(kv::PrecedesRestore(*with.member.store, revision + 1));
  EXPECT_FALSE(kv::PrecedesRestore(*without.member.store, 4));
  EXPECT_EQ(with.member.store->Hash(), without.member.store->Hash());
  Close(with);
  Close(without);
}

TEST_F(RestoreMemberTest, AnInterruptedRecoveryIsRepeated) {
  ASSERT_TRUE(Restore("m2").ok());
  // Every step but the change of the cluster ID.
  Storage interrupted = Open(Config("m2", {"--force-new-cluster"})).value();
  const Identity old = interrupted.data_dir->identity();
  const auto first =
      RaiseRecoveredStore(interrupted.member, WalOptionsOf(*interrupted.data_dir), {});
  ASSERT_TRUE(first.ok()) << first.status();
  interrupted.data_dir.reset();

  const std::string flag = "--recover=" + RecoverText(old.cluster_id, old.member_id.value());
  Storage storage = Open(Config("m2", {flag})).value();
  const kv::Store& store = *storage.member.store;
  EXPECT_NE(storage.data_dir->identity().cluster_id, old.cluster_id);
  EXPECT_GT(store.revision(), first->revision);
  EXPECT_EQ(store.compact_revision(), store.revision());
  EXPECT_EQ(store.Stats().keys, 3);
  EXPECT_THAT(store.Members(), SizeIs(1));
  EXPECT_THAT(storage.member.recovered.core.entries, SizeIs(0));
  EXPECT_THAT(storage.member.recovered.core.configuration.voters, ElementsAre(old.member_id));
  Close(storage);
}

TEST_F(RestoreMemberTest, AForcedNewClusterNeedsData) {
  const absl::Status status = Open(Config("m2", {"--force-new-cluster"})).status();
  EXPECT_NE(status.message().find("holds no member's data"), std::string::npos) << status;
}

TEST_F(RestoreMemberTest, OneMemberGoesOnWithoutTheOthers) {
  ASSERT_TRUE(Restore("m2").ok());
  const ServerConfig config = Config("m2", {"--force-new-cluster"});
  for (const bool again : {false, true}) {
    absl::StatusOr<Storage> storage = Open(config);
    ASSERT_TRUE(storage.ok()) << storage.status();
    const raft::NodeId self = storage->data_dir->identity().member_id;
    const raft::RecoveredState& log = storage->member.recovered.core;
    // Two removals, and the change that makes it so.
    ASSERT_THAT(log.entries, SizeIs(3));
    const auto change = raft::DecodeConfigurationEntry(log.entries.back().payload.view());
    EXPECT_THAT(change->configuration.voters, ElementsAre(self));
    EXPECT_EQ(log.hard_state, (raft::HardState{raft::Term(2), self}));
    EXPECT_THAT(storage->notes.back(),
                HasSubstr(again ? "already the only member" : "permanently removed"));
    if (!again) {
      EXPECT_THAT(storage->notes,
                  Contains(HasSubstr("index 1: if the member lagged behind, acknowledged writes")));
    }
    // What is applied of it is the member list of one.
    for (const raft::Entry& entry : log.entries) {
      const auto decoded = raft::DecodeConfigurationEntry(entry.payload.view());
      storage->member.store->ApplyConfiguration(entry.index.value(), entry.term.value(), "",
                                                decoded->context, false);
    }
    storage->member.store->Commit();
    EXPECT_THAT(storage->member.store->Members(), SizeIs(1));
    Close(*storage);
  }
}

}  // namespace
}  // namespace conclave::server
