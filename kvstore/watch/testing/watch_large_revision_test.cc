// Revisions that exceed one step of the hub, with compactions and snapshots in the middle.
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/watch/testing/hub_fixture.h"

namespace conclave::kv {
namespace {

class WatchLargeRevisionTest : public HubFixture {
 protected:
  static constexpr int kKeys = 200;
  static constexpr int64_t kDeleted = 3;  // the revision of the delete

  WatchLargeRevisionTest()
      : HubFixture({.response_bytes_max = 500, .catch_up_bytes_max = 8000, .step_work_max = 50}) {
    Apply(ChangeAll(std::string(100, 'v')));
  }

  static std::vector<FakeHistory::Change> ChangeAll(const std::optional<std::string>& value) {
    std::vector<FakeHistory::Change> changes;
    for (int i = 0; i < kKeys; ++i) changes.push_back({"k" + std::to_string(1000 + i), value});
    return changes;
  }
  void WatchAll(bool fragment = false) {
    Watch({.key = "k", .range_end = "l", .prev_kv = true, .fragment = fragment});
  }
  void DeleteAll(const std::vector<KeyRange>& changed = {}) {
    hub_->PublishFromHistory(history_.Apply(ChangeAll(std::nullopt))->revision, changed);
  }
  void RunUntilFirstPart() {
    while (sink_.messages().empty()) ASSERT_TRUE(hub_->Run(Instant()));
  }
  int DeletesWithPreviousValue() const {
    int count = 0;
    for (const ReceivedMessage& part : sink_.messages()) {
      for (const mvccpb::Event& event : part.events) count += event.prev_kv().value().size() == 100;
    }
    return count;
  }
};

TEST_F(WatchLargeRevisionTest, IsOneResponseInBoundedParts) {
  WatchAll();
  Apply(ChangeAll(std::nullopt));
  CatchUp();
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
  const size_t total = sink_.last().message.bytes_before + sink_.last().encoded_bytes;
  for (const ReceivedMessage& part : sink_.messages()) {
    EXPECT_FALSE(part.message.fragment);
    EXPECT_LT(part.encoded_bytes, 1200u);
    EXPECT_EQ(part.message.bytes_before + part.encoded_bytes + part.message.bytes_after, total);
  }
}

TEST_F(WatchLargeRevisionTest, WatchersOfOtherKeysStaySynced) {
  Watch({.key = "a", .range_end = "k"});
  Watch({.key = "l"});
  Watch({.key = "k1007"});
  DeleteAll({WatchedRange("k", "l")});
  EXPECT_EQ(hub_->Stats().unsynced, 1);
  CatchUp();
  EXPECT_THAT(EventTexts(sink_.Take()), testing::ElementsAre("3:k1007(deleted)"));
}

TEST_F(WatchLargeRevisionTest, RepliesWaitForTheLastFragment) {
  WatchAll(/*fragment=*/true);
  DeleteAll();
  RunUntilFirstPart();
  stream_->RequestProgress();
  stream_->Cancel(0);
  EXPECT_TRUE(sink_.last().message.fragment);
  CatchUp();
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
  EXPECT_TRUE(sink_.last().message.canceled);
}

TEST_F(WatchLargeRevisionTest, SurvivesCompactionsBeforeAndDuringTheResponse) {
  WatchAll();
  DeleteAll();
  Put("k", "a");
  Compact(4);
  RunUntilFirstPart();
  Put("k", "b");
  Compact(5);
  CatchUp();
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
  EXPECT_EQ(EventsText(sink_.last()), "4:k=a 5:k=b<a");
  hub_->Run(hub_->NextRun());
  EXPECT_EQ(history_.views(), 0);
}

TEST_F(WatchLargeRevisionTest, TooManyWaitingRepliesAbortTheStream) {
  WatchAll();
  DeleteAll();
  RunUntilFirstPart();
  for (int i = 0; i < 20'000; ++i) stream_->Refuse("denied");
  CatchUp();
  EXPECT_TRUE(sink_.aborted());
}

TEST_F(WatchLargeRevisionTest, StalledClientDoesNotKeepCompactedData) {
  WatchAll();
  DeleteAll();
  RunUntilFirstPart();
  sink_.set_writable(false);
  Compact(kDeleted);
  CatchUp();
  hub_->Run(Instant(Seconds(29)));
  EXPECT_FALSE(sink_.aborted());
  hub_->Run(Instant(Seconds(31)));
  EXPECT_TRUE(sink_.aborted());
  EXPECT_EQ(history_.views(), 0);
}

TEST_F(WatchLargeRevisionTest, ContinuesInASnapshotThatHasTheRevision) {
  WatchAll();
  DeleteAll();
  RunUntilFirstPart();
  hub_->Reload(&history_);
  CatchUp();
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
}

TEST_F(WatchLargeRevisionTest, IsAbortedByASnapshotThatLacksIt) {
  WatchAll();
  DeleteAll();
  RunUntilFirstPart();
  Compact(kDeleted);
  hub_->Reload(&history_);
  EXPECT_EQ(history_.views(), 0);
  CatchUp();
  EXPECT_TRUE(sink_.aborted());
  EXPECT_GT(sink_.last().message.bytes_after, 0u);
}

TEST_F(WatchLargeRevisionTest, NeedsFragmentsAboveTheMessageLimit) {
  Restart({.response_bytes_max = 500, .catch_up_bytes_max = 2000, .message_bytes_max = 5000});
  WatchAll();
  WatchAll(/*fragment=*/true);
  DeleteAll();
  CatchUp();
  EXPECT_THAT(sink_.messages()[0].message.cancel_reason, testing::HasSubstr("with fragments"));
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
}

TEST_F(WatchLargeRevisionTest, PreviousValuesCountTowardTheSizeOfACatchUpResponse) {
  for (const FakeHistory::Change& change : ChangeAll(std::nullopt)) Delete(change.key);
  Restart({.catch_up_bytes_max = 2000});
  Watch({.key = "k", .range_end = "l", .start_revision = kDeleted, .prev_kv = true});
  CatchUp();
  EXPECT_EQ(DeletesWithPreviousValue(), kKeys);
  for (const ReceivedMessage& response : sink_.messages()) EXPECT_LT(response.encoded_bytes, 2000u);
}

class WatchResponseSizeTest : public HubFixture {
 protected:
  // Expects `count` events in order, in whole revisions and within gRPC's default message limit.
  void ExpectEvents(size_t count) {
    constexpr size_t kHeaderAndIdBytesMax = 57;
    CatchUp();
    int64_t last = 0;
    for (const ReceivedMessage& response : sink_.Take()) {
      ASSERT_FALSE(response.events.empty());
      const int64_t first = response.events.front().kv().mod_revision();
      EXPECT_GE(first, last + (response.message.bytes_before > 0 ? 0 : 1));
      last = response.events.back().kv().mod_revision();
      EXPECT_TRUE(first == last || response.encoded_bytes + kHeaderAndIdBytesMax <= 4'194'304)
          << response.encoded_bytes;
      count -= response.events.size();
    }
    EXPECT_EQ(count, 0u);
  }
};

TEST_F(WatchResponseSizeTest, OnlyASingleRevisionExceedsTheDefaultLimitOfGrpc) {
  // With 524,260 bytes, four revisions exceed the limit only together with the header.
  for (const size_t bytes : {300'000, 524'260, 900'000}) {
    for (const bool prev_kv : {false, true}) {
      Restart({});
      WatchCreate watch{.key = "a", .range_end = "z", .prev_kv = prev_kv};
      Watch(watch);
      watch.start_revision = history_.revision() + 1;
      sink_.set_writable(false);
      const std::string value(bytes, 'v');
      for (int i = 0; i < 4; ++i) Apply({{"a", value}, {"b", value}});
      Apply({{"a", value}, {"b", value}, {"c", value}, {"d", value}, {"e", value}});
      sink_.set_writable(true);
      stream_->Resume();
      ExpectEvents(13);
      Restart({});
      Watch(watch);
      ExpectEvents(13);
    }
  }
}

}  // namespace
}  // namespace conclave::kv
