// The seeded bugs of the store that only tests of the store can show at once. Each is looked for in
// the code as it is, where it must not be, and with the bug switched on, where it must.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/with_seeded_bug.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/engine/snapshot.h"
#include "kvstore/errors.h"
#include "kvstore/testing/kept_history.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

etcdserverpb::Member MemberNine() {
  etcdserverpb::Member member;
  member.set_id(9);
  member.add_peerurls("http://nine:2380");
  return member;
}

// What the store knows of its configuration after a restart.
std::string ConfigurationAfterRestart() {
  TestStore store;
  EXPECT_TRUE(store.RunConfiguration("c1", CommandKind::kMemberAdd, MemberNine()).status.ok());
  EXPECT_EQ(store->position().configuration, "c1");
  store.Restart();
  return store->position().configuration;
}

TEST(StoreSeededBugsTest, ConfigurationNotKept) {
  EXPECT_EQ(ConfigurationAfterRestart(), "c1");
  const WithSeededBug bug(SeededBug::kConfigurationNotKept);
  EXPECT_EQ(ConfigurationAfterRestart(), "");
}

// Adds a member under the id of one that was removed.
absl::Status AddRemovedId() {
  TestStore store;
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(9);
  EXPECT_TRUE(store.RunConfiguration("c1", CommandKind::kMemberAdd, MemberNine()).status.ok());
  EXPECT_TRUE(store.RunConfiguration("c2", CommandKind::kMemberRemove, removal).status.ok());
  return store.RunConfiguration("c3", CommandKind::kMemberAdd, MemberNine()).status;
}

TEST(StoreSeededBugsTest, RemovedIdForgotten) {
  EXPECT_EQ(AddRemovedId(), ErrMemberNotFound());
  const WithSeededBug bug(SeededBug::kRemovedIdForgotten);
  EXPECT_EQ(AddRemovedId(), absl::OkStatus());
}

// What a new leader gives a lease of 60 s whose earlier namesake has a checkpoint that comes late
// in the log.
std::optional<int64_t> RemainingOfNamesake() {
  TestStore store;
  EXPECT_TRUE(store.Grant(5).ok());
  etcdserverpb::LeaseCheckpointRequest checkpoint;
  checkpoint.set_newest_grant(store->applied_index());
  checkpoint.add_checkpoints()->set_id(5);
  checkpoint.mutable_checkpoints(0)->set_remaining_ttl(3);
  EXPECT_TRUE(store.Revoke(5).ok());
  EXPECT_TRUE(store.Grant(5).ok());
  EXPECT_TRUE(store.Run(CommandKind::kLeaseCheckpoint, checkpoint).status.ok());
  store->lessor().Promote(Instant(Seconds(1)), Duration(0));
  return store->lessor().Remaining(5, Instant(Seconds(1)));
}

TEST(StoreSeededBugsTest, LeaseCheckpointInherited) {
  EXPECT_EQ(RemainingOfNamesake(), 60);
  const WithSeededBug bug(SeededBug::kLeaseCheckpointInherited);
  EXPECT_EQ(RemainingOfNamesake(), 3);
}

// What is found of a key at the revision that deleted it.
std::string ReadWhereDeleted() {
  TestStore store;
  EXPECT_TRUE(store.Put("a", "1").ok());
  EXPECT_EQ(store.Delete("a"), 1);
  EXPECT_TRUE(store.Put("b", "1").ok());
  return store.Read("a", "", 3);
}

TEST(StoreSeededBugsTest, OwnPointerFollowed) {
  EXPECT_EQ(ReadWhereDeleted(), "");
  const WithSeededBug bug(SeededBug::kOwnPointerFollowed);
  EXPECT_EQ(ReadWhereDeleted(), "a=1");
}

// How a snapshot ends whose second chunk is lost on the way and asked for again.
absl::Status FetchAndResume() {
  MemoryEngine from;
  WriteBatch batch;
  for (char key = 'a'; key <= 'z'; ++key) batch.Put(std::string(1, key), "value");
  from.Write(batch);
  SnapshotReader reader(from.NewView());
  MemoryEngine to;
  SnapshotWriter writer(&to);
  absl::Status status = writer.Write(reader.Next("", 50));
  (void)reader.Next(writer.last_key(), 50);  // lost
  while (status.ok() && !writer.finished()) {
    status = writer.Write(reader.Next(writer.last_key(), 50));
  }
  return status;
}

TEST(StoreSeededBugsTest, SnapshotResumeSkipsRow) {
  EXPECT_EQ(FetchAndResume(), absl::OkStatus());
  const WithSeededBug bug(SeededBug::kSnapshotResumeSkipsRow);
  EXPECT_TRUE(absl::IsDataLoss(FetchAndResume())) << "the sums of the snapshot tell";
}

// How many keys the second of two range deletes finds that are in one drain, with a put after each.
int64_t SecondRangeDeleted() {
  TestStore store;
  etcdserverpb::DeleteRangeRequest all;
  all.set_key("a");
  all.set_range_end("z");
  store.Apply(CommandKind::kPut, TestStore::PutRequest("b", "1"));
  store.Apply(CommandKind::kDeleteRange, all);
  store.Apply(CommandKind::kPut, TestStore::PutRequest("c", "1"));
  const ApplyResult result = store.Run(CommandKind::kDeleteRange, all);
  return std::get<etcdserverpb::DeleteRangeResponse>(result.response).deleted();
}

TEST(StoreSeededBugsTest, ChangeOutOfOrder) {
  EXPECT_EQ(SecondRangeDeleted(), 1);
  const WithSeededBug bug(SeededBug::kChangeOutOfOrder);
  EXPECT_EQ(SecondRangeDeleted(), 0);
}

// How many bytes a range announces, and has, of a key that was put twice.
std::pair<int64_t, uint64_t> BytesAfterAPutOfOtherSize() {
  TestStore store;
  EXPECT_TRUE(store.Put("a", "short").ok());
  EXPECT_TRUE(store.Put("a", "not so short").ok());
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  const auto view = *store->ViewRange(request, {}, /*needs_total=*/true);
  const RangePiece all = view->Read(view->start(), {.keys_max = 9, .bytes_max = 1000});
  return {view->Total()->listed.bytes, all.bytes};
}

TEST(StoreSeededBugsTest, PutOfOtherSizeNotTold) {
  const auto [announced, read] = BytesAfterAPutOfOtherSize();
  EXPECT_EQ(announced, static_cast<int64_t>(read));
  const WithSeededBug bug(SeededBug::kPutOfOtherSizeNotTold);
  const auto [old, present] = BytesAfterAPutOfOtherSize();
  EXPECT_EQ(old + 7, static_cast<int64_t>(present));
}

// What is left of two deletes in one revision when a compaction comes while the one up to there has
// removed what the first of them replaced.
std::string DeadAfterACompactionIsOvertaken() {
  StoreOptions options;
  options.compaction_batch = 1;
  TestStore store(EngineKind::kMemory, options);
  for (const char* key : {"a", "b"}) EXPECT_TRUE(store.Put(key, "1").ok());
  EXPECT_EQ(store.Delete("a", "c"), 2);
  EXPECT_TRUE(store.Compact(4).ok());
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(store->CompactStep());
  EXPECT_TRUE(store.Put("c", "1").ok());
  EXPECT_TRUE(store.Compact(5).ok());
  store.CompactFully();
  return FindDeadEntry(store.engine(), 5);
}

TEST(StoreSeededBugsTest, OvertakenRevisionSkipped) {
  EXPECT_EQ(DeadAfterACompactionIsOvertaken(), "");
  const WithSeededBug bug(SeededBug::kOvertakenRevisionSkipped);
  EXPECT_EQ(DeadAfterACompactionIsOvertaken(), "the delete of \"a\" at 4.0");
}

}  // namespace
}  // namespace conclave::kv
