// The rules that real processes cannot easily trigger. The end-to-end test `doctor` has the rest.
#include "server/diagnosis/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace conclave::server::diagnosis {
namespace {

using Reported = conclavepb::DiagnosisCheck;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Returns a healthy cluster. m1 leads, and the replicas come after the voters.
ClusterFacts Healthy(uint64_t voters, uint64_t replicas = 0) {
  ClusterFacts facts{.own_name = "m1", .own_id = 1, .now_seconds = 1000};
  for (uint64_t id = 1; id <= voters + replicas; ++id) {
    MemberFacts member{.id = id,
                       .name = "m" + std::to_string(id),
                       .votes = id <= voters,
                       .is_replica = id > voters};
    member.status.emplace().set_leader(1);
    member.status->set_dbsizequota(1000);
    member.vitals.emplace();
    for (uint64_t peer = 1; peer <= voters; ++peer) member.vitals->add_connected_peers(peer);
    facts.members.push_back(member);
  }
  return facts;
}

void Silence(MemberFacts& member) {
  member.status.reset();
  member.vitals.reset();
}

conclavepb::WaitingNode& AddWaiting(MemberFacts& member, const std::string& name) {
  conclavepb::WaitingNode& node = *member.vitals->mutable_roster()->add_waiting();
  node.set_name(name);
  node.set_reason("a reason");
  return node;
}

// Takes one character for each voter: the leader that it reports, 0 for none, or - if it is silent.
ClusterFacts WithLeaders(const std::string& leaders) {
  ClusterFacts facts = Healthy(leaders.size());
  for (size_t i = 0; i < leaders.size(); ++i) {
    facts.members[i].status->set_leader(static_cast<uint64_t>(leaders[i] - '0'));
    if (leaders[i] == '-') Silence(facts.members[i]);
  }
  return facts;
}

Reported CheckOf(const ClusterFacts& facts, const std::string& name) {
  const conclavepb::DiagnosisResponse response = Diagnose(facts);
  return *std::ranges::find(response.checks(), name, &Reported::name);
}

// Returns the name of the check of each finding.
std::vector<std::string> Found(const ClusterFacts& facts) {
  const conclavepb::DiagnosisResponse response = Diagnose(facts);
  std::vector<std::string> names;
  for (const Reported& check : response.checks()) {
    for (const Reported::Finding& finding : check.findings()) {
      EXPECT_NE(finding.remedy(), "") << finding.text();
      names.push_back(check.name());
    }
  }
  return names;
}

TEST(DiagnosisTest, HealthyClustersHaveNoFindings) {
  for (const uint64_t voters : {1, 3, 4, 5}) {
    for (const uint64_t replicas : {0, 2}) EXPECT_THAT(Found(Healthy(voters, replicas)), IsEmpty());
  }
  EXPECT_THAT(Found(Healthy(2)), ElementsAre("tolerance"));
}

TEST(DiagnosisTest, CompactionUnderPressureIsReportedForAnHour) {
  ClusterFacts facts = Healthy(3);
  auto& compaction = *facts.members[1].vitals->mutable_pressure_compaction();
  compaction.set_for_disk(true);
  compaction.set_seconds_ago(3599);
  ASSERT_THAT(Found(facts), ElementsAre("compaction"));
  EXPECT_THAT(CheckOf(facts, "compaction").findings(0).text(), HasSubstr("its disk"));
  compaction.set_seconds_ago(3600);
  EXPECT_THAT(Found(facts), IsEmpty());
}

// Returns three members that serve ZooKeeper clients.
ClusterFacts WithListeners() {
  ClusterFacts facts = Healthy(3);
  facts.tree = TreeFacts{.nodes = 2, .sessions = 1, .keys = 14};
  facts.keys = 15;
  for (MemberFacts& member : facts.members) {
    member.vitals->mutable_zookeeper()->set_listening(true);
    member.vitals->set_compacts_under_pressure(true);
  }
  return facts;
}

TEST(DiagnosisTest, DeadListenersAreCriticalOnlyIfNoneCanServe) {
  ClusterFacts facts = WithListeners();
  EXPECT_EQ(CheckOf(facts, "zookeeper").result(), Reported::OK);
  for (MemberFacts& member : facts.members) {
    member.vitals->mutable_zookeeper()->set_not_serving("this member is catching up");
    EXPECT_EQ(CheckOf(facts, "zookeeper").result(),
              member.id == 3 ? Reported::CRITICAL : Reported::WARNING);
    EXPECT_EQ(Diagnose(facts).health(), Reported::DEGRADED);
  }
  // Release 0a9ce963 does not report its listener.
  facts.members[2].vitals->clear_zookeeper();
  EXPECT_EQ(CheckOf(facts, "zookeeper").result(), Reported::WARNING);
  EXPECT_EQ(CheckOf(facts, "zookeeper").summary(), "Not checked on m3.");
}

TEST(DiagnosisTest, AListenerThatAwaitsAnUpgradeLeavesTheStatusHealthy) {
  ClusterFacts facts = Healthy(3);
  EXPECT_EQ(CheckOf(facts, "zookeeper").result(), Reported::SKIPPED);
  auto& listener = *facts.members[0].vitals->mutable_zookeeper();
  listener.set_listening(true);
  listener.set_not_serving(
      "member 2 (m2) runs a release that does not support ZooKeeper clients; upgrade it");
  ASSERT_THAT(Found(facts), ElementsAre("zookeeper"));
  EXPECT_THAT(CheckOf(facts, "zookeeper").findings(0).remedy(), HasSubstr("rolling upgrade"));
  EXPECT_EQ(Diagnose(facts).health(), Reported::HEALTHY);
}

TEST(DiagnosisTest, ZnodesWithoutAListenerAreReported) {
  ClusterFacts facts = WithListeners();
  for (MemberFacts& member : facts.members) member.vitals->mutable_zookeeper()->Clear();
  EXPECT_THAT(Found(facts), ElementsAre("zookeeper"));
  facts.members[2].vitals->clear_zookeeper();
  EXPECT_EQ(CheckOf(facts, "zookeeper").result(), Reported::UNKNOWN);
  facts.members[2].vitals->mutable_zookeeper();
  facts.tree->nodes = 0;
  EXPECT_THAT(Found(facts), IsEmpty());
}

TEST(DiagnosisTest, DataAndCompactionAccountForTheTree) {
  ClusterFacts facts = WithListeners();
  EXPECT_EQ(CheckOf(facts, "data").summary(), "The store has 1 etcd key and 2 znodes.");
  EXPECT_THAT(CheckOf(facts, "compaction").summary(), HasSubstr("keeps 5 minutes"));
  facts.members[0].vitals->set_auto_compaction(true);
  ASSERT_THAT(Found(facts), ElementsAre("compaction"));
  EXPECT_THAT(CheckOf(facts, "compaction").findings(0).text(), HasSubstr("set on m2, m3."));
  facts.members[0].vitals->set_auto_compaction(false);
  facts.members[0].vitals->set_compacts_under_pressure(false);
  ASSERT_THAT(Found(facts), ElementsAre("compaction"));
  EXPECT_THAT(CheckOf(facts, "compaction").findings(0).text(), HasSubstr("is off on m1."));
  facts.members[0].vitals->clear_zookeeper();  // as release 0a9ce963 answers
  EXPECT_THAT(Found(facts), IsEmpty());
}

TEST(DiagnosisTest, ARolloutWithoutAControllerIsReportedAfterItsFirstSeconds) {
  ClusterFacts facts = Healthy(3);
  facts.rollouts.found.assign(22, RolloutFacts{.name = "app", .published_seconds = 990});
  EXPECT_THAT(Found(facts), IsEmpty());
  ++facts.now_seconds;
  const Reported check = CheckOf(facts, "rollouts");
  ASSERT_EQ(check.findings_size(), 21);
  EXPECT_THAT(check.findings(0).text(), HasSubstr("of app is paused"));
  EXPECT_EQ(check.findings(20).text(), "2 more rollouts do not advance.");
  facts.rollouts = {.is_complete = false};
  EXPECT_EQ(CheckOf(facts, "rollouts").result(), Reported::UNKNOWN);
}

TEST(DiagnosisTest, ReplicasDoNotCountTowardsTheQuorum) {
  ClusterFacts facts = Healthy(3, 4);
  EXPECT_EQ(CheckOf(facts, "tolerance").summary(), "The cluster tolerates 1 failure.");
  Silence(facts.members[6]);
  EXPECT_THAT(Found(facts), ElementsAre("members"));
  Silence(facts.members[1]);
  EXPECT_THAT(Found(facts), ElementsAre("members", "members", "tolerance"));
  Silence(facts.members[2]);
  EXPECT_EQ(CheckOf(facts, "quorum").result(), Reported::CRITICAL);
  EXPECT_EQ(CheckOf(facts, "tolerance").result(), Reported::UNKNOWN);
}

TEST(DiagnosisTest, ClaimsALostQuorumOnlyIfTheOthersCannotHaveOne) {
  ClusterFacts facts = Healthy(4);
  facts.members[0].status->set_leader(0);
  facts.members[1].status->set_leader(0);
  Silence(facts.members[2]);
  Silence(facts.members[3]);
  EXPECT_THAT(CheckOf(facts, "quorum").findings(0).text(), HasSubstr("The quorum is lost"));
  Silence(facts.members[1]);
  EXPECT_THAT(CheckOf(facts, "quorum").findings(0).text(), HasSubstr("Either it is cut off"));
}

TEST(DiagnosisTest, ReportsAnElectionAndAMemberWithoutTheLeader) {
  ClusterFacts facts = Healthy(5);
  facts.members[4].status->set_leader(0);
  EXPECT_THAT(Found(facts), ElementsAre("members"));
  for (MemberFacts& member : facts.members) member.status->set_leader(0);
  EXPECT_THAT(Found(facts), ElementsAre("quorum"));
}

TEST(DiagnosisTest, ReportsAMemberThatIsMoreThan5000EntriesBehind) {
  ClusterFacts facts = Healthy(3);
  facts.members[0].status->set_raftindex(6000);
  for (MemberFacts& member : facts.members) member.status->set_raftappliedindex(1000);
  EXPECT_THAT(Found(facts), IsEmpty());
  facts.members[2].status->set_raftappliedindex(999);
  EXPECT_THAT(Found(facts), ElementsAre("lag"));
}

conclavepb::CatchUpProgress& AddSnapshotOf(uint64_t member, MemberFacts& reporter) {
  conclavepb::CatchUpProgress& progress = *reporter.vitals->add_catch_ups();
  progress.set_member(member);
  progress.set_kind(conclavepb::CatchUpProgress::SNAPSHOT);
  return progress;
}

TEST(DiagnosisTest, AVoterThatCatchesUpDegradesTheClusterAndCannotCoverAFailure) {
  ClusterFacts facts = Healthy(3);
  AddSnapshotOf(3, facts.members[0]);
  EXPECT_THAT(Found(facts), ElementsAre("tolerance", "lag"));
  EXPECT_EQ(Diagnose(facts).health(), Reported::DEGRADED);
  EXPECT_EQ(CheckOf(facts, "lag").findings(0).text(), "m3 is behind, and needs a snapshot.");
  conclavepb::CatchUpProgress& own = AddSnapshotOf(3, facts.members[2]);
  own.set_total(100'000'000);
  own.set_done(42'000'000);
  own.set_seconds_left(7);
  EXPECT_EQ(CheckOf(facts, "lag").findings(0).text(),
            "m3 is catching up from a snapshot: 42% of 100 MB, about 7 s left.");
  EXPECT_EQ(Diagnose(facts).catch_ups_size(), 1);
  own.set_kind(conclavepb::CatchUpProgress::REPAIR);
  EXPECT_THAT(Found(facts), ElementsAre("lag"));
  Silence(facts.members[2]);
  EXPECT_THAT(Found(facts), ElementsAre("members", "tolerance"));
  EXPECT_EQ(Diagnose(facts).catch_ups_size(), 0);
  facts.members[0].vitals->mutable_catch_ups(0)->set_kind(conclavepb::CatchUpProgress::LOG);
  facts.members[0].vitals->mutable_catch_ups(0)->set_per_second(3);
  EXPECT_THAT(Found(facts), ElementsAre("members", "tolerance", "lag"));
}

TEST(DiagnosisTest, AdvisesWaitingForALearnerThatCatchesUp) {
  ClusterFacts facts = Healthy(3);
  facts.members[2].votes = false;
  EXPECT_EQ(CheckOf(facts, "tolerance").findings(0).remedy(), "Add a third voting member.");
  AddSnapshotOf(3, facts.members[2]);
  EXPECT_THAT(CheckOf(facts, "tolerance").findings(0).remedy(), testing::StartsWith("Wait"));
}

TEST(DiagnosisTest, AReplicaThatCatchesUpLeavesTheTolerance) {
  ClusterFacts facts = Healthy(3, 1);
  AddSnapshotOf(4, facts.members[3]);
  EXPECT_THAT(Found(facts), ElementsAre("lag"));
}

TEST(DiagnosisTest, AnEarlierReleaseIsVersionSkewAndLeavesChecksUnknown) {
  ClusterFacts facts = Healthy(3);
  facts.members[2].vitals.reset();
  facts.members[2].is_earlier_release = true;
  EXPECT_THAT(Found(facts), ElementsAre("versions"));
  EXPECT_EQ(CheckOf(facts, "disk").result(), Reported::UNKNOWN);
  EXPECT_EQ(CheckOf(facts, "lag").result(), Reported::OK);
  facts.members[2].status.reset();
  EXPECT_THAT(Found(facts), ElementsAre("versions"));
  // A rolling upgrade waits for this.
  EXPECT_EQ(Diagnose(facts).health(), Reported::HEALTHY);
}

TEST(DiagnosisTest, AnotherCommitOfTheSameVersionIsVersionSkew) {
  ClusterFacts facts = Healthy(3);
  for (MemberFacts& member : facts.members) member.vitals->set_commit("11111111");
  EXPECT_EQ(CheckOf(facts, "versions").result(), Reported::OK);
  facts.members[2].vitals->set_commit("22222222");
  EXPECT_THAT(Found(facts), ElementsAre("versions"));
}

TEST(DiagnosisTest, CertificatesWarnAt21DaysAndAreCriticalWhenExpired) {
  ClusterFacts facts = Healthy(1);
  conclavepb::MemberVitals::Certificate& certificate = *facts.members[0].vitals->add_certificates();
  const auto result_with = [&](int64_t seconds_left) {
    certificate.set_expiry_seconds(facts.now_seconds + seconds_left);
    return CheckOf(facts, "certificates").result();
  };
  EXPECT_EQ(result_with(21 * 86'400), Reported::OK);
  EXPECT_EQ(result_with(21 * 86'400 - 1), Reported::WARNING);
  EXPECT_EQ(result_with(0), Reported::CRITICAL);
}

TEST(DiagnosisTest, AQuarantinedMemberIsAWarningAndAManualAlarmIsCritical) {
  ClusterFacts facts = Healthy(3);
  facts.alarms = {{.type = etcdserverpb::CORRUPT, .member = 2, .is_automatic = true}};
  EXPECT_EQ(CheckOf(facts, "alarms").result(), Reported::WARNING);
  EXPECT_EQ(Diagnose(facts).health(), Reported::DEGRADED);
  facts.alarms[0].is_automatic = false;
  EXPECT_EQ(Diagnose(facts).health(), Reported::UNAVAILABLE);
  EXPECT_EQ(CheckOf(facts, "alarms").findings(0).alarm().memberid(), 2U);
  EXPECT_EQ(CheckOf(facts, "alarms").result(), Reported::CRITICAL);
}

TEST(DiagnosisTest, RepairIsPromisedOnlyForAMemberThatTheLeaderDoesNotContradict) {
  ClusterFacts facts = Healthy(3);
  facts.alarms = {{.type = etcdserverpb::CORRUPT, .member = 2, .is_automatic = true}};
  facts.members[0].vitals->add_contradicted_members(3);
  EXPECT_THAT(CheckOf(facts, "alarms").findings(0).remedy(), HasSubstr("repairs itself"));
  facts.members[0].vitals->add_contradicted_members(2);
  EXPECT_THAT(CheckOf(facts, "alarms").findings(0).remedy(), HasSubstr("is not repaired"));
  EXPECT_EQ(CheckOf(facts, "history").result(), Reported::CRITICAL);
}

TEST(DiagnosisTest, ALostQuorumIsNotMistakenForAClusterThatIsForming) {
  ClusterFacts facts = Healthy(3);
  facts.is_forming = true;
  facts.members[0].status->set_leader(0);
  Silence(facts.members[1]);
  Silence(facts.members[2]);
  EXPECT_THAT(CheckOf(facts, "quorum").findings(0).text(), HasSubstr("reaches 1 of 3"));
}

TEST(DiagnosisTest, ReportsAClusterBelowItsTargetSize) {
  ClusterFacts facts = Healthy(3);
  facts.target_size = 3;
  AddWaiting(facts.members[0], "s1").set_spare(true);
  EXPECT_THAT(Found(facts), IsEmpty());
  facts.target_size = 5;
  EXPECT_THAT(Found(facts), ElementsAre("tolerance"));
  facts.is_forming = true;
  AddWaiting(facts.members[0], "w1");
  EXPECT_THAT(Found(facts), ElementsAre("quorum", "members", "tolerance"));
}

TEST(DiagnosisTest, StalenessClaimsOnlyWhatTheMemberKnows) {
  const std::map<std::string, std::string> expected{{"222", ""},
                                                    {"22---", ""},
                                                    {"11-", ""},
                                                    {"1--", "m1 gets no answer from a quorum"},
                                                    {"2-2", "m1 gets no answer from the leader"},
                                                    {"0-2", "m1 has lost contact with the leader"},
                                                    {"0--", "m1 cannot reach a quorum"},
                                                    {"00---", "m1 cannot reach a quorum"},
                                                    {"0-", "The cluster has lost its quorum"},
                                                    {"00--", "The cluster has lost its quorum"},
                                                    {"00-", "The cluster has no leader"},
                                                    {"000", "The cluster has no leader"}};
  for (const auto& [leaders, staleness] : expected) {
    EXPECT_EQ(Diagnose(WithLeaders(leaders)).staleness(), staleness) << leaders;
  }
}

TEST(DiagnosisTest, AFollowerThatReachesOnlyTheLeaderUsesTheLeadersConnections) {
  ClusterFacts facts = WithLeaders("22---");
  EXPECT_EQ(Diagnose(facts).health(), Reported::DEGRADED);
  facts.members[1].vitals->mutable_connected_peers()->Truncate(1);
  EXPECT_EQ(Diagnose(facts).health(), Reported::UNAVAILABLE);
}

TEST(DiagnosisTest, TheRemedyForALostQuorumIsTheSameForEveryCluster) {
  ClusterFacts facts = WithLeaders("0--");
  EXPECT_THAT(CheckOf(facts, "quorum").findings(0).remedy(), HasSubstr("--bootstrap-from"));
  facts.members[0].vitals->set_uses_join(true);
  EXPECT_THAT(CheckOf(facts, "quorum").findings(0).remedy(), HasSubstr("--bootstrap-from"));
}

TEST(DiagnosisTest, ABlockedNodeIsReportedOnceAndIsNoSpare) {
  ClusterFacts facts = WithLeaders("2222-");
  facts.target_size = 5;
  for (const size_t i : {2, 3}) {
    conclavepb::WaitingNode& node = AddWaiting(facts.members[i], "b1");
    node.set_spare(true);
    node.set_blocked(true);
  }
  const Reported members = CheckOf(facts, "members");
  ASSERT_EQ(members.findings_size(), 2);
  EXPECT_THAT(members.findings(0).remedy(), HasSubstr("start another node"));
  EXPECT_EQ(members.findings(1).text(), "A node named b1 is blocked: a reason.");
  AddWaiting(facts.members[1], "s1").set_spare(true);
  EXPECT_THAT(CheckOf(facts, "tolerance").summary(), HasSubstr("spares: s1."));
}

TEST(DiagnosisTest, TrustComparesHashesAndIsUnknownForAnEarlierRelease) {
  ClusterFacts facts = Healthy(3);
  for (MemberFacts& member : facts.members) {
    conclavepb::MemberTrust& trust = *member.vitals->add_trust();
    trust.set_use("peer");
    trust.set_issuer(member.name);
    trust.add_cas()->set_sha256("aa");
    trust.set_revoked_count(1);
  }
  EXPECT_EQ(CheckOf(facts, "trust").result(), Reported::OK);
  conclavepb::MemberVitals& last = *facts.members[2].vitals;
  last.mutable_trust(0)->mutable_cas(0)->set_sha256("bb");
  last.mutable_trust(0)->set_revoked_sha256("cc");
  EXPECT_THAT(Found(facts), ElementsAre("trust", "trust"));
  last.clear_trust();
  last.add_certificates();
  EXPECT_EQ(CheckOf(facts, "trust").result(), Reported::UNKNOWN);
}

TEST(DiagnosisTest, AStalledVoterDoesNotCountForTheQuorum) {
  ClusterFacts facts = Healthy(3);
  facts.members[1].vitals->set_disk_stalled(true);
  EXPECT_THAT(Found(facts), ElementsAre("tolerance", "disk"));
  Silence(facts.members[2]);
  EXPECT_EQ(Diagnose(facts).health(), Reported::UNAVAILABLE);
}

TEST(DiagnosisTest, HungDisksAreReportedAndDoNotCountForTheQuorum) {
  ClusterFacts facts = Healthy(3);
  facts.members[1].vitals->set_wal_hung_seconds(5);
  EXPECT_THAT(Found(facts), ElementsAre("tolerance", "disk"));
  EXPECT_NE(Diagnose(facts).health(), Reported::UNAVAILABLE);
  facts.members[2].vitals->set_wal_hung_seconds(5);
  EXPECT_EQ(Diagnose(facts).health(), Reported::UNAVAILABLE);
}

TEST(DiagnosisTest, AZoneIsReportedIfItsLossWouldCostTheQuorum) {
  const auto found = [](const std::string& zones) {
    ClusterFacts facts = Healthy(zones.size());
    for (size_t i = 0; i < zones.size(); ++i) facts.members[i].vitals->set_zone(zones.substr(i, 1));
    return Found(facts);
  };
  for (const char* zones : {"a", "abc", "aabbc"}) EXPECT_THAT(found(zones), IsEmpty()) << zones;
  for (const char* zones : {"aab", "aabc", "abaca"})
    EXPECT_THAT(found(zones), ElementsAre("zones"));
}

TEST(DiagnosisTest, ASpareWithASmallerQuotaIsReported) {
  ClusterFacts facts = Healthy(3);
  conclavepb::WaitingNode& spare = AddWaiting(facts.members[0], "s");
  spare.set_spare(true);
  spare.set_quota_bytes(1000);
  EXPECT_THAT(Found(facts), IsEmpty());
  spare.set_quota_bytes(999);
  EXPECT_THAT(Found(facts), ElementsAre("spares"));
}

TEST(DiagnosisTest, AQuotaIsReportedFromEightyPercentAndIfMembersDiffer) {
  ClusterFacts facts = Healthy(3);
  for (MemberFacts& member : facts.members) {
    auto& quota = *member.vitals->add_quotas();
    quota.set_name("/jobs/");
    quota.set_keys(79);
    quota.set_keys_limit(100);
    quota.set_bytes(1 << 30);
  }
  const auto finding = [&facts] { return CheckOf(facts, "prefix-quotas").findings().at(0).text(); };
  EXPECT_THAT(Found(facts), IsEmpty());
  facts.members[2].vitals->mutable_quotas(0)->set_keys_limit(200);
  EXPECT_EQ(finding(), "The members have different quotas for the prefix \"/jobs/\".");
  facts.members[2].vitals->clear_quotas();
  EXPECT_THAT(finding(),
              testing::HasSubstr("through " + facts.members[2].name + " are not limited"));
  facts.members[0].vitals->mutable_quotas(0)->set_keys(80);
  EXPECT_EQ(finding(), "The quota of the prefix \"/jobs/\" is 80% used: 80 of 100 keys.");
}

TEST(DiagnosisTest, ALargeLeaseIsReportedOnceForTheMemberWithTheLeastMemory) {
  ClusterFacts facts = Healthy(3);
  for (MemberFacts& member : facts.members) {
    auto& lease = *member.vitals->add_large_leases();
    lease.set_id(0xab);
    lease.set_percent(member.id == 2 ? 200 : 90);
  }
  ASSERT_THAT(Found(facts), ElementsAre("leases"));
  EXPECT_EQ(CheckOf(facts, "leases").result(), Reported::CRITICAL);
  EXPECT_THAT(CheckOf(facts, "leases").findings(0).text(),
              testing::ContainsRegex("0ab .*200%.* m2"));
}

}  // namespace
}  // namespace conclave::server::diagnosis
