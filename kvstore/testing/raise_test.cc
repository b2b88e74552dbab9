// Raising the revision of a running store (mvcc/raise.h).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/errors.h"
#include "kvstore/proto/raise_marker.h"
#include "kvstore/restored_revision.h"
#include "kvstore/revision_clock.h"
#include "kvstore/testing/test_store.h"
#include "kvstore/watch/testing/recording_sink.h"

namespace conclave::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

// Any work for each skipped revision would never end.
constexpr int64_t kFar = 50'000'000'000'000;

class RaiseTest : public ::testing::TestWithParam<EngineKind> {
 protected:
  RaiseTest() {
    for (const char* value : {"2", "3", "4"}) EXPECT_TRUE(store_.Put("a", value).ok());
  }

  // Returns the revisions before and after.
  std::pair<int64_t, int64_t> Raise(int64_t revision, bool commit = true) {
    conclavepb::RaiseRevisionRequest request;
    request.set_revision(revision);
    const ApplyResult result = store_.Apply(CommandKind::kRaiseRevision, request);
    if (commit) store_->Commit();
    const auto& response = std::get<conclavepb::RaiseRevisionResponse>(result.response);
    return {response.previous_revision(), response.header().revision()};
  }

  // Returns the revisions of the events that the watcher has got, once it has caught up.
  std::vector<int64_t> Received(const RecordingSink& sink, int64_t watch_id) {
    while (store_->watches().Run(Instant())) {
    }
    std::vector<int64_t> revisions;
    for (const ReceivedMessage& received : sink.messages()) {
      if (received.message.watch_id != watch_id) continue;
      EXPECT_FALSE(received.message.canceled);
      for (const mvccpb::Event& event : received.events) {
        revisions.push_back(event.kv().mod_revision());
      }
    }
    return revisions;
  }

  const std::string all_ = std::string(1, '\0');
  TestStore store_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(Engines, RaiseTest,
                         ::testing::Values(EngineKind::kMemory, EngineKind::kLevelDb));

TEST_P(RaiseTest, OnlyRaisesAndLeavesNoKey) {
  EXPECT_THAT(Raise(4), Pair(4, 4));
  EXPECT_THAT(Raise(5), Pair(4, 6)) << "the marker needs two revisions";
  EXPECT_THAT(Raise(kFar), Pair(6, kFar));
  const uint32_t hash = store_->HashKv(0)->hash;
  for (const int64_t lower : {kFar, int64_t{7}, int64_t{0}, INT64_MIN}) {
    EXPECT_THAT(Raise(lower), Pair(kFar, kFar));
  }
  store_.Restart();
  EXPECT_EQ(store_->revision(), kFar);
  EXPECT_EQ(store_->HashKv(0)->hash, hash);
  EXPECT_EQ(store_.Read(all_, all_), "a=4");
  EXPECT_THAT(Raise(INT64_MAX), Pair(kFar, kRaisedRevisionMax));
}

TEST_P(RaiseTest, ASkippedRevisionReadsHashesAndCompactsLikeTheOneBefore) {
  Raise(kFar);
  ASSERT_TRUE(store_.Put("a", "new").ok());
  EXPECT_EQ(store_.Read(all_, all_, 2), "a=2");
  EXPECT_EQ(store_.Read(all_, all_, kFar / 2), "a=4");
  EXPECT_EQ(store_->HashKv(kFar / 2)->hash, store_->HashKv(4)->hash);
  ASSERT_TRUE(store_.Compact(kFar / 2).ok());
  store_.CompactFully();
  EXPECT_EQ(store_.Read(all_, all_, 4), ErrCompacted().ToString());
  EXPECT_EQ(store_.Read(all_, all_, kFar / 2), "a=4");
  EXPECT_FALSE(PrecedesRestore(*store_, 4)) << "lock holders keep their locks";
}

TEST_P(RaiseTest, WatchersContinueAcrossTheSkippedRevisions) {
  RecordingSink sink;
  const std::unique_ptr<WatchStream> stream = store_->watches().NewStream(&sink);
  stream->Create({.key = "a", .watch_id = 1});
  stream->Create({.key = "a", .start_revision = kFar / 2, .watch_id = 2});
  store_.Apply(CommandKind::kPut, TestStore::PutRequest("a", "5"));
  Raise(kFar, /*commit=*/false);
  ASSERT_TRUE(store_.Put("a", "new").ok());
  stream->Create({.key = all_, .range_end = all_, .start_revision = 4, .watch_id = 3});
  stream->Create({.key = all_, .range_end = all_, .start_revision = kFar / 2, .watch_id = 4});
  EXPECT_THAT(Received(sink, 1), ElementsAre(5, kFar + 1));
  EXPECT_THAT(Received(sink, 2), ElementsAre(kFar + 1));
  EXPECT_THAT(Received(sink, 3), ElementsAre(4, 5, kFar - 1, kFar, kFar + 1));
  EXPECT_THAT(Received(sink, 4), ElementsAre(kFar - 1, kFar, kFar + 1));
  Raise(kFar + 1000);
  stream->RequestProgress();
  EXPECT_TRUE(sink.last().IsProgress());
  EXPECT_EQ(sink.last().message.header_revision, kFar + 1000);
}

TEST_P(RaiseTest, SkippedRevisionsDoNotCountAsHistory) {
  Raise(10);
  Raise(kFar);
  // A client's write of the marker skips nothing.
  ASSERT_TRUE(store_.Put(kRaiseMarkerKey, "2").ok());
  store_.Restart();
  const std::vector<int64_t> history = {kFar + 1, kFar, kFar - 1, 10, 9, 4, 3, 2, 1, 0};
  for (int64_t count = 0; count < std::ssize(history); ++count) {
    EXPECT_EQ(store_->RevisionBack(count), history[count]) << count;
  }
  ASSERT_TRUE(store_.Compact(kFar / 2).ok());
  store_.CompactFully();
  EXPECT_EQ(store_->RevisionBack(2), kFar - 1);
  EXPECT_LE(store_->RevisionBack(3), kFar / 2);
}

TEST_P(RaiseTest, WorksWithoutSpace) {
  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_alarm(etcdserverpb::NOSPACE);
  alarm.set_memberid(7);
  store_.Run(CommandKind::kAlarm, alarm);
  ASSERT_EQ(store_.Put("a", "5"), ErrNoSpace());
  EXPECT_THAT(Raise(100), Pair(4, 100));
}

TEST_P(RaiseTest, IsNotMistakenForARestore) {
  Raise(kRestoreRevisionStep);
  Raise(kFar);
  EXPECT_EQ(RevisionWithoutLongRaises(store_.engine(), kFar), 4);
  WriteBatch batch;
  PutRestoredRevision(kFar + 1, batch);
  store_.engine().Write(batch);
  EXPECT_EQ(RevisionWithoutLongRaises(store_.engine(), kFar + 1), kFar + 1);
}

}  // namespace
}  // namespace conclave::kv
