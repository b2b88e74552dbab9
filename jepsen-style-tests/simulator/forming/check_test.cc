// Changes one thing in a valid history, and expects the right anomaly or none.
#include "jepsen-style-tests/simulator/forming/check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::sim::forming {
namespace {

constexpr uint64_t kCluster = 0xc;

Instant AtSecond(int64_t second) { return Instant(Seconds(second)); }

// Members 1 to 3 run on machines 0 to 2. The faults end at second 100.
class FormingCheckTest : public ::testing::Test {
 protected:
  FormingCheckTest() {
    history_.voters = {{AtSecond(1), kCluster, 5, {1, 2, 3}}};
    history_.writes = {{AtSecond(2), kCluster, 1}, {AtSecond(101), kCluster, 2}};
    for (uint64_t member = 1; member <= 3; ++member) {
      history_.disks.push_back({.machine = member - 1, .clusters = {kCluster}});
      history_.starts.push_back({member - 1, kCluster, member});
      history_.reads.push_back({AtSecond(102), kCluster, member, {1, 2}});
      history_.nodes.push_back({false, false, kCluster, member, 9, {1, 2, 3}, 3});
    }
  }

  // Returns the names of the anomalies, each followed by a colon.
  std::string Anomalies() const {
    std::string names;
    for (const std::string& line : Check(history_)) names += line.substr(0, line.find(':') + 1);
    return names;
  }

  // Member 3 is removed at second 30, and comes back so that the end of the history stays valid.
  void RemoveThird() {
    history_.voters.push_back({AtSecond(30), kCluster, 6, {1, 2}});
    history_.voters.push_back({AtSecond(31), kCluster, 7, {1, 2, 3}});
  }

  // The machine loses its disk, and is still empty at the end.
  void Wipe(size_t machine) {
    history_.disks[machine].wiped = AtSecond(50);
    history_.nodes[machine] = {};
    history_.reads.clear();
  }

  History history_{.size_min = 3, .replace_after = Seconds(10), .faults_ended = AtSecond(100)};
};

TEST_F(FormingCheckTest, ASecondClusterNeedsEveryDiskWiped) {
  history_.writes.push_back({AtSecond(200), 0xd, 3});
  history_.nodes = {{.has_removed_copy = true}};
  history_.disks.push_back({.machine = 3, .replica = true, .clusters = {kCluster}});
  history_.disks[0].wiped = history_.disks[1].wiped = AtSecond(150);
  history_.disks[2].wiped = AtSecond(201);
  EXPECT_EQ(Anomalies(), "two clusters:");
  history_.disks[2].wiped = AtSecond(150);
  EXPECT_EQ(Anomalies(), "");
  history_.disks[2].clusters.clear();
  EXPECT_EQ(Anomalies(), "two clusters:") << "the first cluster served with two disks";
}

TEST_F(FormingCheckTest, AReadHasEveryWriteThatWasAcknowledgedBeforeIt) {
  history_.reads.push_back({AtSecond(50), kCluster, 1, {1}});
  EXPECT_EQ(Anomalies(), "");
  history_.reads.back().keys.clear();
  EXPECT_EQ(Anomalies(), "lost write:");
}

TEST_F(FormingCheckTest, AMemberRestartsOnlyOnItsOwnDisk) {
  history_.starts.push_back({0, kCluster, 1});
  EXPECT_EQ(Anomalies(), "");
  history_.starts.push_back({1, kCluster, 1});
  EXPECT_EQ(Anomalies(), "reused ID:");
}

TEST_F(FormingCheckTest, AReplicaJoinsAnotherClusterOnlyIfItsOwnMayHaveRemovedIt) {
  history_.disks.push_back({.machine = 3, .replica = true, .clusters = {kCluster}});
  history_.starts.push_back({3, kCluster, 4});
  history_.starts.push_back({3, kCluster, 5});
  EXPECT_EQ(Anomalies(), "");
  history_.starts.push_back({3, 0xd, 6});
  history_.outages = {{3, AtSecond(20), AtSecond(25)}};
  EXPECT_EQ(Anomalies(), "displaced replica:");
  history_.outages = {{3, AtSecond(20), AtSecond(30)}};
  EXPECT_EQ(Anomalies(), "");
  history_.outages.clear();
  history_.removals_requested = {5};
  EXPECT_EQ(Anomalies(), "");
}

TEST_F(FormingCheckTest, AVoterIsRemovedAfterAWipeOrOnRequest) {
  RemoveThird();
  history_.disks[2].wiped = AtSecond(40);
  EXPECT_EQ(Anomalies(), "membership changed:");
  history_.removals_requested = {3};
  EXPECT_EQ(Anomalies(), "");
  history_.removals_requested.clear();
  history_.disks[2].wiped = AtSecond(20);
  EXPECT_EQ(Anomalies(), "");
}

TEST_F(FormingCheckTest, AStoppedVoterIsRemovedOnlyForASpareAndAfterTheTimeout) {
  RemoveThird();
  history_.outages = {{2, AtSecond(19)}};
  history_.waits = {{3, AtSecond(1), AtSecond(10)}};
  EXPECT_EQ(Anomalies(), "membership changed:") << "the spare has gone";
  history_.waits = {{3, AtSecond(1)}};
  EXPECT_EQ(Anomalies(), "");
  history_.outages = {{2, AtSecond(15), AtSecond(22)}, {2, AtSecond(24)}};
  EXPECT_EQ(Anomalies(), "membership changed:") << "both outages are too short";
}

TEST_F(FormingCheckTest, AnAnonymousWriteIsWrongOnlyWithAuthentication) {
  history_.writes[0].anonymous = true;
  EXPECT_EQ(Anomalies(), "");
  history_.auth = true;
  EXPECT_EQ(Anomalies(), "unauthenticated:");
}

TEST_F(FormingCheckTest, AClusterMustHealOnlyWhileAQuorumSurvives) {
  Wipe(2);
  EXPECT_EQ(Anomalies(), "not healed:");
  history_.nodes[1].voters = {1, 2, 3, 4};
  EXPECT_EQ(Anomalies(), "") << "an uncommitted change has no quorum";
  Wipe(1);
  EXPECT_EQ(Anomalies(), "");
  Wipe(0);
  EXPECT_EQ(Anomalies(), "not healed:") << "empty nodes must form a new cluster";
}

TEST_F(FormingCheckTest, AVoterThatDiscardsItsOwnDataStillCountsAsSurviving) {
  Wipe(2);
  history_.nodes[1] = {};
  EXPECT_EQ(Anomalies(), "not healed:");
  history_.nodes[0] = {.has_removed_copy = true};
  EXPECT_EQ(Anomalies(), "not healed:") << "no member is running";
}

TEST_F(FormingCheckTest, AHealedClusterHasItsSizeAndItsReplicas) {
  history_.nodes.push_back({.replica = true});
  EXPECT_EQ(Anomalies(), "not healed:");
  history_.nodes.back().replica = false;
  EXPECT_EQ(Anomalies(), "");
  history_.nodes[0].size = 4;
  EXPECT_EQ(Anomalies(), "not healed:");
}

}  // namespace
}  // namespace conclave::sim::forming
