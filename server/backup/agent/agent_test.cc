// The agent, restore and verification against a model of a cluster.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "server/backup/agent/test_agent.h"

namespace conclave::backup {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

TEST_F(AgentTest, RestoresEveryRevisionDespiteFailuresKillsAndASecondAgent) {
  Pass(1'000);
  cluster_.fails = store_.fails = [this] { return random_() % 15 == 0; };
  for (const size_t agents : {1, 2, 0, 2, 1}) {
    Restart(agents);
    Work(20);
  }
  cluster_.fails = store_.fails = [] { return false; };
  Pass(20'000);
  ASSERT_EQ(Timelines().size(), 1U);
  ExpectRestores(1, cluster_.revision());
  const auto result = VerifyTimeline(store_, Timelines()[0], workspace_);
  EXPECT_THAT(result->problems, IsEmpty());
  EXPECT_GE(result->comparisons, 2U);
  EXPECT_THAT(log_, ::testing::Not(Contains(HasSubstr("verification failed"))));
}

TEST_F(AgentTest, RestoresEveryRevisionAcrossRaises) {
  Pass(1'000);
  for (const size_t agents : {1, 0, 2, 1}) {
    Restart(agents);
    cluster_.Raise(cluster_.revision() + 8);
    Work(8);
    cluster_.Raise(cluster_.revision() + 5);
    Pass(5'000);
  }
  Pass(20'000);
  ASSERT_EQ(Timelines().size(), 1U);
  ExpectRestores(1, cluster_.revision());
  const auto result = VerifyTimeline(store_, Timelines()[0], workspace_);
  EXPECT_THAT(result->problems, IsEmpty());
  EXPECT_GE(result->comparisons, 1U);
}

TEST_F(AgentTest, ARaiseDoesNotHideMissingRevisions) {
  Work(3);
  cluster_.history.emplace_back();  // a revision whose events the watch omits
  cluster_.Raise(20);
  Pass(5'000);
  EXPECT_EQ(Timelines().size(), 2U);
}

TEST_F(AgentTest, UploadsTheLastWritesWhenItStopsOrLosesTheCluster) {
  Pass(1'000);
  cluster_.Write({{"a", "1"}});
  ASSERT_TRUE(processes_[0]->recorder.Finish().ok());
  EXPECT_EQ(Timelines()[0].LastRevision(), 2);
  Restart();
  Pass(500);
  cluster_.Write({{"a", "2"}});
  Pass(200);
  ASSERT_EQ(Timelines()[0].LastRevision(), 2);
  cluster_.fails = [] { return true; };
  Pass(100);
  ExpectRestores(3, 3);
}

TEST_F(AgentTest, RestoresKeysAndUsersByTimeAndNeverALaterWrite) {
  const int64_t began_ms = now_ms_;
  std::vector<int64_t> times_ms;
  for (int i = 0; i < 20; ++i) {
    Pass(2'000);
    times_ms.push_back(now_ms_ - 1);
    if (i % 2 == 0) cluster_.Write({{"a", std::to_string(i)}});
    cluster_.AddUser(fmt::format("u{:02}", i));
  }
  Pass(5'000);
  for (int i = 0; i < 20; ++i) {
    const absl::StatusOr<Restored> restored = Restore({.time_ms = times_ms[i]});
    ASSERT_TRUE(restored.ok()) << restored.status();
    EXPECT_EQ(restored->records, cluster_.At(1 + (i + 1) / 2));
    EXPECT_EQ(restored->users, i);
  }
  EXPECT_THAT(Refusal({.time_ms = began_ms - 1}), HasSubstr("the earliest restorable time is"));
  EXPECT_THAT(Refusal({.time_ms = now_ms_ + kMinuteMs}), HasSubstr("the nearest restorable time"));
}

TEST_F(AgentTest, RestoresLeasesWithKeysEvenIfTheClusterFailedBeforeTheyWereLookedUp) {
  cluster_.lease_ttls = {{1, 100}, {2, 200}};
  cluster_.Write({{"old", "v"}}, 1);
  Pass(1'100);
  cluster_.lease_ttls[3] = 300;
  cluster_.Write({{"new", "v"}}, 3);
  cluster_.Write({{"gone", "v"}}, 4);
  Pass(100);
  cluster_.fails = [] { return true; };
  Pass(1'000);
  Restart();
  cluster_.Write({{"later", "v"}});
  cluster_.fails = [] { return false; };
  Pass(5'000);
  EXPECT_THAT(Restore({.revision = 3})->lease_ttls, ElementsAre(Pair(1, 100), Pair(3, 300)));
  EXPECT_THAT(Restore({})->lease_ttls,
              ElementsAre(Pair(1, 100), Pair(3, 300), Pair(4, kUnknownLeaseTtlSeconds)));
}

TEST_F(AgentTest, CompactionLeavesAGapThatARestoreRejects) {
  Pass(1'000);
  Work(3);
  Pass(4'000);
  Restart(0);
  const int64_t in_gap_ms = now_ms_ + 2'000;
  Work(5);
  cluster_.compacted = 8;
  Restart();
  Pass(1'000);
  Work(2);
  Pass(4'000);
  EXPECT_EQ(status().gaps, 1U);
  EXPECT_THAT(Refusal({.revision = 6}), HasSubstr("compacted"));
  EXPECT_THAT(Refusal({.revision = 6}), HasSubstr("1 to 4, 9 to 11"));
  EXPECT_THAT(Refusal({.time_ms = in_gap_ms}), HasSubstr("compacted"));
  const std::vector<TimeRange> times = RestorableTimes(Timelines()[0]);
  ASSERT_EQ(times.size(), 2U);
  EXPECT_EQ(Restore({.time_ms = times[0].to_ms})->records, cluster_.At(4));
  EXPECT_EQ(Restore({.time_ms = times[1].from_ms})->records, cluster_.At(9));
  ExpectRestores(4, 4);
  ExpectRestores(9, 11);
  EXPECT_THAT(Problems(), IsEmpty());
}

TEST_F(AgentTest, AnotherClusterOrHistoryStartsATimeline) {
  const std::function<void()> changes[] = {
      [this] { cluster_.id = 0xc2; },
      [this] { cluster_.history.pop_back(); },
      [this] { cluster_.history.back()[0].mutable_kv()->set_value("other"); },
  };
  size_t timelines = 1;
  for (const auto& change : changes) {
    Work(3);
    Pass(4'000);
    change();
    Restart(2);
    Pass(4'000);
    ASSERT_EQ(Timelines().size(), ++timelines);
    ExpectRestores(cluster_.revision(), cluster_.revision());
  }
  EXPECT_THAT(ChooseTimeline(Timelines(), "").status().ToString(), HasSubstr("timeline-1-c1"));
  const std::vector<Timeline> all = Timelines();
  EXPECT_EQ((*ChooseTimeline(all, "latest"))->name(), "timeline-4-c2");
  EXPECT_EQ((*ChooseTimeline(all, "1"))->name(), "timeline-1-c1");
}

TEST(ChooseTimelineTest, LatestIsNeverAClusterThatMayHaveLostTheData) {
  std::vector<Timeline> all;
  const auto add = [&all](uint64_t cluster, int64_t first, int64_t last, int64_t hours = 1) {
    all.push_back({.number = all.size() + 1,
                   .cluster_id = cluster,
                   .snapshots = {{.last = first}, {.last = last, .to_ms = hours * 3'600'000}}});
    const auto chosen = ChooseTimeline(all, "latest");
    return chosen.ok() ? static_cast<int>((*chosen)->number) : 0;
  };
  EXPECT_EQ(add(1, 1, 9'000), 1);
  EXPECT_EQ(add(2, 20, 5'000), 1) << "empty";
  EXPECT_EQ(add(1, 1, 30), 1) << "empty, with the same ID";
  EXPECT_EQ(ChooseTimeline(all, "").value_or(nullptr), all.data());
  EXPECT_EQ(ChooseTimeline(all, "3").value_or(nullptr), &all.back());
  EXPECT_EQ(add(3, 1, 30, 48), 0) << "in use for days";
  EXPECT_EQ(add(4, 2'000, 2'001), 0) << "empty, or restored from an old snapshot";
  EXPECT_EQ(add(5, 1, 10'000), 0) << "more writes than the lost cluster";
  EXPECT_EQ(add(6, 1'000'000, 1'000'001), 7) << "restored";
  EXPECT_EQ(add(7, 1, 1), 7) << "empty again";
}

TEST_F(AgentTest, ARollbackThatEndsWithTheSameWritesStartsATimeline) {
  Pass(1'000);
  size_t timelines = 1;
  for (const bool compacts : {false, true}) {
    Work(20);
    Pass(10'000);
    if (compacts) cluster_.compacted = cluster_.revision() - 17;
    Restart();
    Pass(10'000);
    ASSERT_EQ(Timelines().size(), timelines);
    ASSERT_EQ(status().session, 1U);
    EXPECT_EQ(status().gaps, 0U);
    cluster_.history[cluster_.revision() - 15][0].mutable_kv()->set_key("other");
    Restart();
    Pass(10'000);
    ASSERT_EQ(Timelines().size(), ++timelines);
    ExpectRestores(cluster_.revision(), cluster_.revision());
  }
}

TEST_F(AgentTest, NamesTheRevisionsWithoutTimesInAnOutageOfTheAgent) {
  Pass(4'000);
  ASSERT_TRUE(processes_[0]->recorder.Finish().ok());
  const int64_t stopped_ms = now_ms_;
  EXPECT_THAT(WarningAt(stopped_ms + 5'000), HasSubstr("lacks any writes"));
  Restart(0);
  Work(40);
  Restart();
  Work(10);
  EXPECT_EQ(WarningAt(stopped_ms + 500), "");
  EXPECT_THAT(WarningAt(stopped_ms + 5'000), HasSubstr("have no times: 2 to 42"));
  EXPECT_THAT(Refusal({.time_ms = stopped_ms + 35'000}), HasSubstr("have no times: 2 to 42"));
  EXPECT_EQ(RestorableTimes(Timelines()[0]).size(), 2U);
}

TEST_F(AgentTest, KeepsTimesDuringAnOutageOfTheStore) {
  Pass(4'000);
  store_.fails = [] { return true; };
  Work(40);
  Pass(1'000);
  const int64_t time_ms = now_ms_ - 1;
  Work(5);
  store_.fails = [] { return false; };
  Pass(15'000);
  const absl::StatusOr<Restored> restored = Restore({.time_ms = time_ms});
  ASSERT_TRUE(restored.ok()) << restored.status();
  EXPECT_EQ(restored->records, cluster_.At(41));
  EXPECT_THAT(log_, Contains("the archive accepts uploads again"));
  EXPECT_EQ(RestorableTimes(Timelines()[0]).size(), 1U);
}

TEST_F(AgentTest, KeepsTheSnapshotScheduleAfterTheClockWasAhead) {
  constexpr int64_t kMonthMs = kMinuteMs * 60 * 24 * 30;
  now_ms_ += kMonthMs;
  Pass(1'000);
  now_ms_ -= kMonthMs;
  Pass(45'000);  // the cluster is idle, so the first snapshot stays the last in a listing
  EXPECT_EQ(Timelines()[0].snapshots.size(), 3U);
  EXPECT_EQ(Timelines()[0].verified.size(), 3U);
  EXPECT_LE(status().verified_ms, now_ms_);
  now_ms_ -= kMinuteMs;  // as for a second agent
  Restart();
  Pass(5'000);
  EXPECT_EQ(Timelines()[0].snapshots.size(), 3U);
}

TEST_F(AgentTest, ACorruptSnapshotIsNotRestorableAndIsReplaced) {
  options_.snapshot_every_ms = 600 * kMinuteMs;
  Restart();
  for (int i = 0; i < 100; ++i) {
    Pass(100);
    for (auto& [key, bytes] : store_.objects) {
      if (key.find("/parts/") != std::string::npos) bytes = "corrupt";
    }
  }
  EXPECT_EQ(Timelines()[0].snapshots.size(), 2U);
  EXPECT_EQ(status().restorable_ms, 0);
  Pass(5 * kMinuteMs);
  EXPECT_GT(status().restorable_ms, now_ms_ - 5'000);
  ExpectRestores(1, 1);
}

TEST_F(AgentTest, ReconnectsAStalledWatch) {
  Pass(4'000);
  cluster_.stalled = true;
  cluster_.Write({{"a", "1"}});
  const int64_t stalled_ms = now_ms_;
  Pass(29'000);
  EXPECT_EQ(status().record_failures, 0U);
  Pass(3'000);
  EXPECT_EQ(status().record_failures, 1U);
  EXPECT_LE(status().restorable_ms, stalled_ms);
}

TEST_F(AgentTest, PrunesOnlyItsOwnTimelineAndKeepsTheWindow) {
  Work(5);
  const size_t old_segments = Timelines()[0].segments.size();
  cluster_.id = 0xc2;
  options_.keep_ms = kMinuteMs;
  Restart();
  store_.fails = [this] { return random_() % 20 == 0; };
  for (int round = 0; round < 15; ++round) {
    Work(12);
    ASSERT_THAT(Problems(), IsEmpty());  // also if a prune was interrupted
    if (round > 5) {
      ASSERT_TRUE(Restore({.time_ms = now_ms_ - kMinuteMs}).ok());
    }
  }
  EXPECT_LE(Timelines()[1].snapshots.size(), 4U);
  EXPECT_LT(Timelines()[1].others.size(), 80U);
  EXPECT_THAT(Refusal({.revision = 20}), HasSubstr("no snapshot precedes it"));
  EXPECT_EQ(Timelines()[0].segments.size(), old_segments);
}

TEST_F(AgentTest, DoesNotPruneWhileSnapshotsDifferFromTheReplay) {
  options_.keep_ms = 1'000;
  Restart();
  cluster_.Write({{"diverging", "v"}});
  for (int i = 0; i < 3; ++i) {
    Pass(5'000);
    cluster_.history[2][0].mutable_kv()->set_value(std::to_string(i));
    Work(27);
  }
  EXPECT_EQ(status().verification_failures, 3U);
  EXPECT_EQ(Timelines()[0].snapshots.size(), 4U);
  EXPECT_THAT(Problems(), Contains(HasSubstr("at key \"diverging\"")));
}

TEST_F(AgentTest, NamesEveryMissingOrCorruptObjectAndRestoresNothingWrong) {
  Pass(1'000);
  Work(16);
  cluster_.AddUser("ada");
  Pass(7'000);
  const Timeline timeline = Timelines()[0];
  const std::map<std::string, std::string> intact = store_.objects;
  for (const auto& [key, bytes] : intact) {
    // Markers have no content, and nothing refers to the newest segment.
    if (key.find("/verified/") != std::string::npos) continue;
    SCOPED_TRACE(key);
    store_.objects = intact;
    store_.objects[key][random_() % bytes.size()] ^= 1;
    EXPECT_THAT(Problems(), Contains(HasSubstr(key + " is corrupt")));
    EXPECT_THAT(Refusal({}), HasSubstr(key + " is corrupt"));
    if (key == timeline.KeyOf(timeline.segments.back())) continue;
    store_.objects.erase(key);
    EXPECT_THAT(Problems(), Contains(HasSubstr(key + " is missing")));
    if (const absl::StatusOr<Restored> restored = Restore({}); restored.ok()) {
      EXPECT_EQ(restored->records, cluster_.At(cluster_.revision()));
      EXPECT_EQ(restored->users, 1);
    } else {
      EXPECT_THAT(Refusal({}), HasSubstr(key + " is missing"));
    }
  }
}

TEST_F(AgentTest, RejectsOverlappingSegmentsThatDisagree) {
  Pass(1'000);
  Work(2);
  Pass(4'000);
  Segment segment;
  *segment.add_events() = cluster_.history[2][0];
  const std::string key = Timelines()[0].KeyOf({.first = 2, .last = 2, .to_ms = now_ms_});
  ASSERT_TRUE(WriteObject(store_, key, segment.SerializeAsString()).ok());
  ExpectRestores(3, 3);
  segment.mutable_events(0)->mutable_kv()->set_value("other");
  ASSERT_TRUE(WriteObject(store_, key, segment.SerializeAsString()).ok());
  EXPECT_THAT(Refusal({}), HasSubstr("other events at revision 2"));
}

TEST_F(AgentTest, CountsAnEmptiedArchiveAsAFailedVerification) {
  Pass(4'000);
  store_.objects.clear();
  Pass(kMinuteMs);
  EXPECT_EQ(status().verification_failures, 1U);
  ExpectRestores(1, 1);
}

TEST_F(AgentTest, ANewSnapshotHealsALostSegment) {
  options_.snapshot_every_ms = 600 * kMinuteMs;
  Restart();
  Work(10);
  const Timeline timeline = Timelines()[0];
  for (const Name& name : timeline.segments) {
    if (name.first <= 5 && 5 <= name.last) store_.objects.erase(timeline.KeyOf(name));
  }
  ASSERT_FALSE(Restore({}).ok());
  Pass(11 * kMinuteMs);
  EXPECT_THAT(log_, Contains(HasSubstr("are missing, so no snapshot leads to revision 11")));
  ExpectRestores(cluster_.revision(), cluster_.revision());
}

TEST_F(AgentTest, ANewSnapshotHealsATruncatedSegment) {
  options_.snapshot_every_ms = 600 * kMinuteMs;
  for (const bool restarts : {true, false}) {
    for (const size_t size : {0, 60}) {
      store_.objects.clear();
      Restart();
      Work(15);
      Restart();
      Pass(5'000);  // the agent has read the intact segment
      const Timeline timeline = Timelines()[0];
      store_.objects[timeline.KeyOf(timeline.segments.at(2))].resize(size);
      ASSERT_FALSE(Restore({}).ok());
      EXPECT_EQ(CheckListedObjects(store_, Timelines()[0], timeline.snapshots[0]).ok(), size != 0);
      EXPECT_EQ(CheckListedParts(store_, Timelines()[0], timeline.snapshots[0]), absl::OkStatus());
      if (restarts) Restart();
      Pass(restarts ? 10'000 : 11 * kMinuteMs);
      EXPECT_GT(status().verification_failures, 0U);
      EXPECT_EQ(Timelines()[0].snapshots.size(), 2U);
      ExpectRestores(cluster_.revision(), cluster_.revision());
    }
  }
}

TEST_F(AgentTest, ANewSnapshotHealsALostPart) {
  options_.snapshot_every_ms = 600 * kMinuteMs;
  options_.part_bytes = 1000;
  for (const bool last : {false, true}) {
    store_.objects.clear();
    Restart();
    Pass(5'000);
    const Timeline timeline = Timelines()[0];
    const Name snapshot = timeline.snapshots.at(0);
    ASSERT_GT(timeline.others.size(), 1U);
    const std::string part = timeline.KeyOf(last ? timeline.others.back() : timeline.others[0]);
    ASSERT_EQ(CheckListedObjects(store_, timeline, snapshot), absl::OkStatus());
    store_.objects.at(part).clear();
    EXPECT_TRUE(absl::IsDataLoss(CheckListedParts(store_, Timelines()[0], snapshot)));
    ASSERT_EQ(store_.objects.erase(part), 1U);
    EXPECT_THAT(CheckListedObjects(store_, Timelines()[0], snapshot).ToString(),
                testing::HasSubstr(part + " is missing"));
    Pass(11 * kMinuteMs);
    EXPECT_EQ(Timelines()[0].snapshots.size(), 2U);
    ExpectRestores(cluster_.revision(), cluster_.revision());
  }
}

TEST_F(AgentTest, RestoresATimeInAnOutageWithoutWrites) {
  Work(2);
  Pass(4'000);
  Restart(0);
  Pass(kMinuteMs);
  const int64_t time_ms = now_ms_ - 1'000;
  Restart();
  Pass(4'000);
  Work(5);
  ASSERT_EQ(Refusal({.time_ms = time_ms}), "");
  EXPECT_EQ(Restore({.time_ms = time_ms})->records, cluster_.At(3));
  EXPECT_THAT(WarningAt(time_ms), HasSubstr("no key changed"));
}

TEST_F(AgentTest, PrunesAFullArchiveOnceObjectsExpireAndNotBefore) {
  options_.keep_ms = kMinuteMs;
  Restart();
  Work(40);
  LimitArchive(0);
  options_.snapshot_every_ms = 600 * kMinuteMs;
  Restart();
  cluster_.Write({{"while full", "v"}});
  Pass(45'000);
  EXPECT_EQ(Timelines()[0].snapshots.size(), 2U);
  EXPECT_LT(status().archived_revision, cluster_.revision());
  Pass(15'000);
  ExpectRestores(35, cluster_.revision());
  EXPECT_THAT(Problems(), IsEmpty());
}

TEST_F(AgentTest, PrunesAnArchiveThatIsTooFullToMarkASnapshotAsVerified) {
  Work(40);
  store_.objects.erase(Timelines()[0].KeyOf(Timelines()[0].verified.at(1)));
  LimitArchive(0);
  options_.keep_ms = 1'000;
  Restart();
  Pass(15'000);
  ExpectRestores(cluster_.revision(), cluster_.revision());
  EXPECT_EQ(Timelines()[0].snapshots.size(), 1U);
  EXPECT_THAT(Problems(), IsEmpty());
}

TEST_F(AgentTest, KeepsRecordingWhileSnapshotsDoNotFit) {
  options_.part_bytes = 1 << 10;
  Restart();
  Pass(29'000);
  const int64_t parts = Parts();
  LimitArchive(10);
  Work(5);
  Pass(5'000);
  EXPECT_GT(status().snapshot_failures, 1U);
  EXPECT_EQ(status().record_failures, 0U);
  EXPECT_EQ(Parts(), parts);
  ExpectRestores(6, 6);
}

TEST_F(AgentTest, RemovesTheLeftoversOfAnotherAgentOnlyWhenTheyAreOld) {
  options_.keep_ms = options_.snapshot_every_ms = 6'000 * kMinuteMs;
  Restart();
  Work(10);
  const Name part{.kind = Kind::kPart, .first = 5, .last = 5, .from_ms = now_ms_, .to_ms = now_ms_};
  const Name temporary{.first = 5, .last = 5, .to_ms = now_ms_, .unfinished = true};
  Name numbered = temporary;
  numbered.writer = UINT32_MAX;
  for (const Name& name : {part, temporary, numbered})
    store_.objects[Timelines()[0].KeyOf(name)] = "";
  for (const bool is_old : {false, true}) {
    now_ms_ += 200 * kMinuteMs;
    Pass(5'000);
    for (const Name& name : {part, temporary, numbered}) {
      EXPECT_NE(store_.objects.contains(Timelines()[0].KeyOf(name)), is_old);
    }
  }
  EXPECT_THAT(Problems(), IsEmpty());
}

TEST_F(AgentTest, SavesASnapshotAtOnceIfTheStoreReturnsEmpty) {
  Work(2);
  store_.fails = [] { return true; };
  Work(4);
  store_.objects.clear();
  store_.fails = [] { return false; };
  Pass(5'000);
  ExpectRestores(cluster_.revision(), cluster_.revision());
}

}  // namespace
}  // namespace conclave::backup
