// The verdict of `conclavectl status` for states that are slow to produce with real members.
#include "client/ctl/status/summary.h"

#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

ClusterFacts HealthyFacts() {
  ClusterFacts facts;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    MemberSample member{.id = id, .name = "m" + std::to_string(id), .endpoint = "host:1"};
    wire::StatusResponse& status = member.status.emplace();
    status.mutable_header()->set_member_id(id);
    status.set_leader(1);
    status.set_raftindex(9000);
    status.set_raftappliedindex(9000);
    status.set_dbsizeinuse(100);
    status.set_dbsizequota(1000);
    facts.members.push_back(member);
  }
  return facts;
}

void ExpectVerdict(const ClusterFacts& facts, ClusterHealth health, const std::string& problem) {
  const ClusterSummary summary = Summarize(facts);
  EXPECT_EQ(summary.health, health);
  EXPECT_EQ(summary.problems.empty() ? "" : summary.problems[0].text, problem);
}

TEST(SummaryTest, HealthyClusterHasNoProblems) {
  ExpectVerdict(HealthyFacts(), ClusterHealth::kHealthy, "");
}

TEST(SummaryTest, LagAndANearlyFullQuotaDegrade) {
  ClusterFacts facts = HealthyFacts();
  facts.members[2].status->set_dbsizeinuse(850);
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m3 uses 85% of its quota.");
  facts.members[1].status->set_raftappliedindex(1000);
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 is 8000 log entries behind.");
}

TEST(SummaryTest, ACutOffMemberDoesNotSpeakForTheCluster) {
  ClusterFacts facts = HealthyFacts();
  facts.members[1].status->set_leader(0);
  facts.members[1].status->add_errors("etcdserver: no leader");
  facts.members[1].status->add_errors("memberID:1 alarm:NOSPACE ");
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 is cut off from the leader.");
  EXPECT_EQ(Summarize(facts).view.leader, "m1");
}

TEST(SummaryTest, AnAlarmIsListedOnce) {
  ClusterFacts facts = HealthyFacts();
  for (MemberSample& member : facts.members) member.status->add_errors("memberID:2  alarm:NOSPACE");
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "m2 is out of space, so the cluster rejects writes.");
  EXPECT_EQ(Summarize(facts).alarms.size(), 1U);
}

TEST(SummaryTest, ACorruptMemberStopsEtcdButNotConclave) {
  ClusterFacts facts = HealthyFacts();
  facts.members[0].status->add_errors("memberID:2 alarm:CORRUPT");
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kUnavailable);
  facts.members[0].counts.emplace().conclave_version = "0.1.0";
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 has corrupt data and is quarantined.");
  facts.members[0].status->add_errors("alarm:CORRUPT");
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kUnavailable);
}

TEST(SummaryTest, LearnersDoNotCountTowardsTheQuorum) {
  ClusterFacts facts = HealthyFacts();
  facts.quorum_error = "timed out";
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "A read that needs a quorum failed: timed out.");
  facts.members[1].status.reset();
  facts.members[2].is_learner = true;
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "No quorum: 1 of 2 voting members can be reached, and writes need 2.");
}

TEST(SummaryTest, ReportsAnEndpointOfAnotherCluster) {
  ClusterFacts facts = HealthyFacts();
  facts.endpoints = {facts.members[0]};
  facts.endpoints[0].id = 9;
  ExpectVerdict(facts, ClusterHealth::kDegraded,
                "host:1 answers, but is not a member of this cluster.");
}

TEST(SummaryTest, EscapesNames) {
  ClusterFacts facts = HealthyFacts();
  facts.members[0].name = "a\x1b[2J\nb";
  facts.members[0].status->add_errors("memberID:1 alarm:CORRUPT");
  const std::string text = SummaryText(Summarize(facts));
  EXPECT_EQ(text.find("\x1b[2J"), std::string::npos);
  EXPECT_EQ(text.find("\nb"), std::string::npos);
}

}  // namespace
}  // namespace conclave::ctl
