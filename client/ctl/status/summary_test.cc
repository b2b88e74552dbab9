// The verdict of `conclavectl status` for states that are slow to produce with real members.
#include "client/ctl/status/summary.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace conclave::ctl {
namespace {

doctor::Observations HealthyFacts() {
  doctor::Observations facts{.is_quorum_confirmed = true};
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

void ExpectVerdict(const doctor::Observations& facts, ClusterHealth health,
                   const std::string& problem) {
  const ClusterSummary summary = Summarize(facts);
  EXPECT_EQ(summary.health, health);
  EXPECT_EQ(summary.problems.empty() ? "" : summary.problems[0].text, problem);
}

TEST(SummaryTest, HealthyClusterHasNoProblems) {
  ExpectVerdict(HealthyFacts(), ClusterHealth::kHealthy, "");
}

TEST(SummaryTest, SortsTheMembersByNameOnlyInTheTable) {
  doctor::Observations facts = HealthyFacts();
  facts.members[0].name = "m10";
  const ClusterSummary summary = Summarize(facts);
  EXPECT_THAT(SummaryText(summary), testing::ContainsRegex("\nm2 .*\nm3 .*\nm10 "));
  EXPECT_THAT(SummaryJson(summary),
              testing::ContainsRegex(R"("name":"m10".*"name":"m2".*"name":"m3")"));
}

TEST(DoctorReportTest, SaysThatAnEarlierReleaseDoesNotCheckElections) {
  doctor::Report report;
  doctor::NoteMissingElectionCheck(report);
  EXPECT_TRUE(report.checks.empty());
  report.member = "m1";
  doctor::NoteMissingElectionCheck(report);
  EXPECT_EQ(report.At("elections").summary(),
            "m1 runs an earlier release, which lacks this check.");
  EXPECT_EQ(report.Verdict(), doctor::Check::OK);
  report.At("elections").clear_summary();
  doctor::NoteMissingElectionCheck(report);
  EXPECT_EQ(report.At("elections").summary(), "");
}

TEST(SummaryTest, LagAndANearlyFullQuotaDegrade) {
  doctor::Observations facts = HealthyFacts();
  facts.members[2].status->set_dbsizeinuse(850);
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m3 uses 85% of its quota.");
  facts.members[1].status->set_raftappliedindex(1000);
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 is 8000 log entries behind.");
}

TEST(DoctorReportTest, TakesACatchUpFromAFollowerIfTheLeaderReportsNone) {
  doctor::Observations seen = HealthyFacts();
  seen.members[2].status.reset();
  seen.samples = seen.members;
  wire::DiagnosisResponse leaders;
  health::WriteChecks({health::Passed("lag", "")}, leaders);
  EXPECT_EQ(doctor::MakeReport(seen, &leaders).At("endpoints").findings_size(), 1);

  health::Check lag = health::Passed("lag", "");
  health::AddFinding(lag, health::kFault, "m3", "m3 is catching up.", "Wait.");
  wire::DiagnosisResponse followers;
  health::WriteChecks({lag}, followers);
  followers.add_catch_ups()->set_member(3);
  seen.diagnoses.emplace("host:2", followers);
  doctor::Report report = doctor::MakeReport(seen, &leaders);
  EXPECT_EQ(report.At("endpoints").findings_size(), 0);
  EXPECT_EQ(report.At("lag").findings_size(), 1);
  EXPECT_EQ(report.catch_ups.size(), 1U);
}

TEST(SummaryTest, ACutOffMemberDoesNotSpeakForTheCluster) {
  doctor::Observations facts = HealthyFacts();
  facts.members[1].status->set_leader(0);
  facts.members[1].status->add_errors("etcdserver: no leader");
  facts.members[1].status->add_errors("memberID:1 alarm:NOSPACE ");
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 is cut off from the leader.");
  EXPECT_EQ(Summarize(facts).view.leader, "m1");
}

TEST(SummaryTest, AnAlarmIsListedOnce) {
  doctor::Observations facts = HealthyFacts();
  for (MemberSample& member : facts.members) member.status->add_errors("memberID:2  alarm:NOSPACE");
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "m2 has the alarm NOSPACE, so the cluster rejects puts.");
  EXPECT_EQ(Summarize(facts).alarms.size(), 1U);
}

TEST(SummaryTest, ACorruptMemberStopsEtcdButNotConclave) {
  doctor::Observations facts = HealthyFacts();
  facts.members[0].status->add_errors("memberID:2 alarm:CORRUPT");
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kUnavailable);
  facts.members[0].counts.emplace().conclave_version = "0.1.0";
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 has the alarm CORRUPT, and is quarantined.");
  facts.members[0].status->add_errors("alarm:CORRUPT");
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kUnavailable);
}

TEST(SummaryTest, LearnersDoNotCountTowardsTheQuorum) {
  doctor::Observations facts = HealthyFacts();
  facts.is_quorum_confirmed = false;
  facts.read_error = "timed out";
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "A read that needs a quorum failed: timed out.");
  facts.members[1].status.reset();
  facts.members[2].is_learner = true;
  ExpectVerdict(facts, ClusterHealth::kUnavailable,
                "conclavectl reaches 1 of 2 voting members, and a quorum is 2. Either it is cut "
                "off, or the quorum is lost.");
}

TEST(SummaryTest, ReportsAnEndpointOfAnotherCluster) {
  doctor::Observations facts = HealthyFacts();
  facts.samples = {facts.members[0]};
  facts.samples[0].id = 9;
  ExpectVerdict(facts, ClusterHealth::kDegraded,
                "host:1 answers, but is not a member of this cluster.");
}

TEST(SummaryTest, AReadProvesAQuorumThatTheClientCannotReach) {
  doctor::Observations facts = HealthyFacts();
  facts.members[0].status.reset();
  facts.members[1].status.reset();
  facts.members[0].error = "timed out";
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m1 does not answer: timed out.");
}

TEST(SummaryTest, ALearnerAndTwoVotersAreOnlyNotices) {
  doctor::Observations facts = HealthyFacts();
  facts.members[2].is_learner = true;
  ExpectVerdict(facts, ClusterHealth::kHealthy, "");
  EXPECT_EQ(Summarize(facts).notices.size(), 2U);
}

TEST(SummaryTest, TheDiagnosisOfAnEarlierReleaseTellsWhetherAnAlarmStopsWrites) {
  doctor::Observations facts = HealthyFacts();
  facts.members[0].status->add_errors("memberID:2 alarm:CORRUPT");
  facts.samples = facts.members;
  facts.diagnoses.emplace("host:1", wire::DiagnosisResponse());
  doctor::Check& alarms = *facts.diagnoses.at("host:1")->add_checks();
  alarms.set_name("alarms");
  alarms.set_result(doctor::Check::WARNING);
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kDegraded);
  alarms.set_result(doctor::Check::CRITICAL);
  EXPECT_EQ(Summarize(facts).health, ClusterHealth::kUnavailable);
}

TEST(SummaryTest, ChecksTheLagOfAMemberThatCannotReportItToItsPeers) {
  doctor::Observations facts = HealthyFacts();
  facts.members[1].status->set_raftappliedindex(1000);
  facts.samples = facts.members;
  wire::DiagnosisResponse diagnosis;
  diagnosis.set_health(doctor::Check::HEALTHY);
  diagnosis.add_members()->mutable_member()->set_id(2);
  facts.diagnoses.emplace("host:1", diagnosis);
  ExpectVerdict(facts, ClusterHealth::kDegraded, "m2 is 8000 log entries behind.");
}

TEST(SummaryTest, EscapesNames) {
  doctor::Observations facts = HealthyFacts();
  facts.members[0].name = "a\x1b[2J\nb";
  facts.members[0].status->add_errors("memberID:1 alarm:CORRUPT");
  const std::string text = SummaryText(Summarize(facts));
  EXPECT_EQ(text.find("\x1b[2J"), std::string::npos);
  EXPECT_EQ(text.find("\nb"), std::string::npos);
}

}  // namespace
}  // namespace conclave::ctl
