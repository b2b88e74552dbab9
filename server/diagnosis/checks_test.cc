// The rules that real processes cannot easily trigger. The end-to-end test `doctor` has the rest.
#include "server/diagnosis/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace conclave::server::diagnosis {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Returns a healthy cluster. m1 leads, and the replicas come after the voters.
ClusterFacts Healthy(uint64_t voters, uint64_t replicas = 0) {
  ClusterFacts facts{.own_name = "m1", .now_seconds = 1000};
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

Check CheckOf(const ClusterFacts& facts, const std::string& name) {
  const conclavepb::DiagnosisResponse response = Diagnose(facts);
  return *std::ranges::find(response.checks(), name, &Check::name);
}

// Returns the name of the check of each finding.
std::vector<std::string> Found(const ClusterFacts& facts) {
  const conclavepb::DiagnosisResponse response = Diagnose(facts);
  std::vector<std::string> names;
  for (const Check& check : response.checks()) {
    for (const Check::Finding& finding : check.findings()) {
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

TEST(DiagnosisTest, ReplicasDoNotCountTowardsTheQuorum) {
  ClusterFacts facts = Healthy(3, 4);
  EXPECT_EQ(CheckOf(facts, "tolerance").summary(), "The cluster tolerates 1 failure.");
  Silence(facts.members[6]);
  EXPECT_THAT(Found(facts), ElementsAre("members"));
  Silence(facts.members[1]);
  EXPECT_THAT(Found(facts), ElementsAre("members", "members", "tolerance"));
  Silence(facts.members[2]);
  EXPECT_EQ(CheckOf(facts, "quorum").result(), Check::CRITICAL);
  EXPECT_EQ(CheckOf(facts, "tolerance").result(), Check::UNKNOWN);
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

TEST(DiagnosisTest, AnEarlierReleaseIsVersionSkewAndLeavesChecksUnknown) {
  ClusterFacts facts = Healthy(3);
  facts.members[2].vitals.reset();
  facts.members[2].is_earlier_release = true;
  EXPECT_THAT(Found(facts), ElementsAre("versions"));
  EXPECT_EQ(CheckOf(facts, "disk").result(), Check::UNKNOWN);
  EXPECT_EQ(CheckOf(facts, "lag").result(), Check::OK);
}

TEST(DiagnosisTest, AnotherCommitOfTheSameVersionIsVersionSkew) {
  ClusterFacts facts = Healthy(3);
  for (MemberFacts& member : facts.members) member.vitals->set_commit("11111111");
  EXPECT_EQ(CheckOf(facts, "versions").result(), Check::OK);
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
  EXPECT_EQ(result_with(21 * 86'400), Check::OK);
  EXPECT_EQ(result_with(21 * 86'400 - 1), Check::WARNING);
  EXPECT_EQ(result_with(0), Check::CRITICAL);
}

TEST(DiagnosisTest, AQuarantinedMemberIsAWarningAndAManualAlarmIsCritical) {
  ClusterFacts facts = Healthy(3);
  facts.alarms = {{.type = etcdserverpb::CORRUPT, .member = 2, .is_automatic = true}};
  EXPECT_EQ(CheckOf(facts, "alarms").result(), Check::WARNING);
  facts.alarms[0].is_automatic = false;
  EXPECT_EQ(CheckOf(facts, "alarms").result(), Check::CRITICAL);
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
  facts.spares = {"s1"};
  EXPECT_THAT(Found(facts), IsEmpty());
  facts.target_size = 5;
  EXPECT_THAT(Found(facts), ElementsAre("tolerance"));
  facts.is_forming = true;
  facts.waiting = {{"w1", "its name is in use"}};
  EXPECT_THAT(Found(facts), ElementsAre("quorum", "members", "tolerance"));
}

}  // namespace
}  // namespace conclave::server::diagnosis
