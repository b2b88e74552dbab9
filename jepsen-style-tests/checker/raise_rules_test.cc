#include "jepsen-style-tests/checker/raise_rules.h"

#include "gtest/gtest.h"
#include "kvstore/proto/raise_marker.h"

namespace conclave::checker {
namespace {

// Has a raise from `previous` to 100.
EventLog LogWithRaise(const char* previous = "2") {
  EventLog log;
  log.Add(2, {{.key = "a", .value = "1"}}, 5);
  log.Add(99, {{.key = kv::kRaiseMarkerKey, .value = previous}}, 15);
  log.Add(100, {{.key = kv::kRaiseMarkerKey, .is_delete = true}}, 15);
  return log;
}

constexpr RaiseOperation kRaise = {
    .called_ns = 10, .returned_ns = 20, .requested = 100, .previous = 2, .revision = 100};

TEST(RaiseRules, OnlyTheMarkerExplainsMissingRevisions) {
  EXPECT_TRUE(LogWithRaise().Check().passed());
  EXPECT_EQ(LogWithRaise("3").Check().anomaly, "missing-revision");
}

TEST(RaiseRules, FindsWrongResponses) {
  EXPECT_TRUE(CheckRaises({kRaise}, {}, LogWithRaise()).passed());
  RaiseOperation raise = kRaise;
  raise.requested = 101;
  EXPECT_EQ(CheckRaises({raise}, {}, LogWithRaise()).anomaly, "raise-fell-short");
  raise.requested = 50;
  EXPECT_EQ(CheckRaises({raise}, {}, LogWithRaise()).anomaly, "wrong-raise");
  EXPECT_EQ(CheckRaises({kRaise}, {}, LogWithRaise("3")).anomaly, "wrong-raise");
}

TEST(RaiseRules, FindsALowerRevisionAfterARaise) {
  etcdserverpb::PutResponse response;
  response.mutable_header()->set_revision(2);
  KvOperation put;
  put.response = response;
  put.called_ns = kRaise.returned_ns;
  EXPECT_TRUE(CheckRaises({kRaise}, {put}, LogWithRaise()).passed());
  ++put.called_ns;
  EXPECT_EQ(CheckRaises({kRaise}, {put}, LogWithRaise()).anomaly, "revision-fell");
}

TEST(RaiseRules, EveryRaiseNeedsARequest) {
  RaiseOperation unanswered = {.outcome = Outcome::kInfo, .requested = 100};
  EXPECT_TRUE(CheckRaises({unanswered}, {}, LogWithRaise()).passed());
  unanswered.requested = 200;
  EXPECT_EQ(CheckRaises({unanswered}, {}, LogWithRaise()).anomaly, "unrequested-raise");
  EXPECT_EQ(CheckRaises({unanswered}, {}, EventLog()).verdict, Verdict::kInvalid);
}

}  // namespace
}  // namespace conclave::checker
