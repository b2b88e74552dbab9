// The checks on real servers: of the recorded events, of acknowledged writes, and of whether a
// property was exercised.
#include "jepsen-style-tests/tools/chaos/clients/rules.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "jepsen-style-tests/tools/chaos/clients/load.h"
#include "jepsen-style-tests/workload/requests.h"

namespace conclave::chaos {
namespace {

using checker::Verdict;
using Responses = std::vector<checker::ReceivedWatchResponse>;

// Makes the events of a store, with one response for each revision.
class StoreModel {
 public:
  // Makes a revision. An empty value deletes the key.
  int64_t Write(const std::map<std::string, std::string>& changes, int64_t lease = 0) {
    ++revision_;
    checker::ReceivedWatchResponse& received = responses_.emplace_back();
    received.received_ns = revision_ * 10'000'000'000;
    for (const auto& [key, value] : changes) {
      mvccpb::Event& event = *received.response.add_events();
      if (keys_.contains(key)) *event.mutable_prev_kv() = keys_[key];
      mvccpb::KeyValue& pair = *event.mutable_kv();
      pair.set_key(key);
      pair.set_mod_revision(revision_);
      if (value.empty()) {
        event.set_type(mvccpb::Event::DELETE);
        keys_.erase(key);
        continue;
      }
      pair.set_value(value);
      pair.set_lease(lease);
      pair.set_version(event.prev_kv().version() + 1);
      pair.set_create_revision(pair.version() == 1 ? revision_ : event.prev_kv().create_revision());
      keys_[key] = pair;
    }
    return revision_;
  }

  const Responses& responses() const { return responses_; }

  StoreHistory Record(const std::vector<Responses>& streams) const {
    EventMerger merger(1);
    for (const Responses& stream : streams) {
      int64_t next = 2;
      for (const auto& received : stream) merger.Add(received, next);
    }
    StoreHistory history;
    merger.MoveTo(history);
    history.complete = true;
    history.final_revision = revision_;
    for (const auto& [key, pair] : keys_) history.final_keys[key] = pair.mod_revision();
    return history;
  }
  StoreHistory Record() const { return Record({responses_}); }

 private:
  int64_t revision_ = 1;
  std::map<std::string, mvccpb::KeyValue> keys_;
  Responses responses_;
};

// Has a first, middle and last put of a key, and deletes with and without a later put.
StoreModel BusyStore() {
  StoreModel store;
  store.Write({{"a", "1"}});
  store.Write({{"a", "2"}, {"b", "3"}, {"c", "4"}}, /*lease=*/7);
  store.Write({{"a", "5"}});
  store.Write({{"a", ""}, {"b", ""}});
  store.Write({{"a", "6"}, {"d", "7"}});
  store.Write({{"d", "8"}});
  store.Write({{"end", "9"}});
  return store;
}

TEST(StoreHistoryTest, CorrectStreamsPass) {
  const StoreModel store = BusyStore();
  EXPECT_EQ(CheckStore(store.Record()).verdict, Verdict::kPass);
  EXPECT_EQ(CheckStore(store.Record({store.responses(), store.responses()})).verdict,
            Verdict::kPass);
}

TEST(StoreHistoryTest, EveryDroppedOrDoubledEventFails) {
  const StoreModel store = BusyStore();
  const Responses& good = store.responses();
  const auto expect = [&](const Responses& bad, const std::string& anomaly) {
    EXPECT_EQ(CheckStore(store.Record({bad})).anomaly, anomaly);
    EXPECT_EQ(CheckStore(store.Record({bad, good})).anomaly, anomaly);
    EXPECT_EQ(CheckStore(store.Record({good, bad})).anomaly, anomaly);
  };
  // The last response is the mark of the end, which a run repeats if it does not arrive.
  for (size_t i = 0; i + 1 < good.size(); ++i) {
    for (int k = 0; k < good[i].response.events_size(); ++k) {
      const mvccpb::Event& event = good[i].response.events(k);
      SCOPED_TRACE(event.ShortDebugString());
      Responses bad = good;
      bad[i].response.mutable_events()->DeleteSubrange(k, 1);
      expect(bad, "watch-gap");

      bad = good;
      *bad[i].response.add_events() = event;
      expect(bad, "watch-duplicate");

      bad = good;
      *bad[i + 1].response.add_events() = event;
      expect(bad, "watch-duplicate");
    }
  }
}

TEST(StoreHistoryTest, KeysMayBeOlderThanTheLog) {
  StoreModel store;
  const int64_t before = store.Write({{"changed", "1"}, {"deleted", "2"}, {"kept", "3"}});
  store.Write({{"changed", "4"}, {"deleted", ""}});
  EventMerger merger(before);
  int64_t next = before + 1;
  merger.Add(store.responses().back(), next);
  StoreHistory history = store.Record();
  merger.MoveTo(history);
  EXPECT_EQ(CheckStore(history).verdict, Verdict::kPass);
}

TEST(StoreHistoryTest, AnAcknowledgedWriteMustHaveTakenEffectAtItsRevision) {
  const auto anomaly = [](const AckedWrite& write) {
    StoreHistory history = BusyStore().Record();
    history.writes.push_back(write);
    return CheckStore(history).anomaly;
  };
  using Kind = AckedWrite::Kind;
  EXPECT_EQ(anomaly({.key = "a", .value = "5", .revision = 4}), "");
  EXPECT_EQ(anomaly({.key = "a", .value = "x", .revision = 4}), "lost-write");
  EXPECT_EQ(anomaly({.key = "a", .value = "5", .lease = 7, .revision = 4}), "lost-write");
  EXPECT_EQ(anomaly({.kind = Kind::kDelete, .key = "a", .range_end = "c", .revision = 5}), "");
  EXPECT_EQ(anomaly({.kind = Kind::kDelete, .key = "c", .revision = 5}), "lost-write");
  EXPECT_EQ(anomaly({.kind = Kind::kDelete, .key = "c", .revision = 2, .revision_before = 3}),
            "stale-revision");
  EXPECT_EQ(anomaly({.kind = Kind::kRevoke, .lease = 8, .revision = 5}), "");
  EXPECT_EQ(anomaly({.kind = Kind::kRevoke, .lease = 7, .revision = 5}), "lost-write");
}

TEST(StoreHistoryTest, ATransactionAcknowledgesTheWritesOfTheBranchThatRan) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success() = sim::OpPut("a", "1");
  *txn.add_failure() = sim::OpDelete("b");
  etcdserverpb::TxnResponse response;
  response.mutable_header()->set_revision(9);
  for (const bool succeeded : {true, false}) {
    response.set_succeeded(succeeded);
    const std::vector<AckedWrite> writes = AckedWritesOf(
        "/etcdserverpb.KV/Txn", txn.SerializeAsString(), response.SerializeAsString());
    ASSERT_EQ(writes.size(), 1u);
    EXPECT_EQ(writes[0].key, succeeded ? "a" : "b");
    EXPECT_EQ(writes[0].revision, 9);
  }
}

TEST(RulesTest, AWorkloadThatDidNothingIsUnknown) {
  for (const KnownWorkload& known : KnownWorkloads()) {
    for (const checker::Report& report : CheckInstance({.workload = std::string(known.name)})) {
      EXPECT_EQ(report.verdict, Verdict::kUnknown) << report.checker;
      EXPECT_TRUE(report.explanation.starts_with("the property was not tested: only "))
          << report.explanation;
    }
  }
}

TEST(RulesTest, LeasesPassOnlyIfOneExpiredAndNoWriteWasLost) {
  InstanceHistory history{.workload = "lease"};
  for (int64_t lease = 1; lease <= 3; ++lease) {
    history.evidence.leases.grants.push_back({.lease = lease, .ttl_s = 2, .returned_ns = 1});
  }
  history.evidence.leases.revokes.push_back({.lease = 1, .called_ns = 2, .returned_ns = 3});
  StoreModel store;
  const auto check_after_end_of = [&](int64_t lease) {
    store.Write({{"key", "value"}}, lease);
    store.Write({{"key", ""}});
    history.store = store.Record();
    return CheckInstance(history).front();
  };
  const checker::Report revoked = check_after_end_of(1);
  EXPECT_EQ(revoked.verdict, Verdict::kUnknown);
  EXPECT_EQ(revoked.explanation, "the property was not tested: no lease with a key expired\n");
  EXPECT_EQ(check_after_end_of(2).verdict, Verdict::kPass);

  history.store->writes.push_back({.key = "key", .value = "lost", .revision = 2});
  EXPECT_EQ(CheckInstance(history).front().anomaly, "lost-write");
  history.store->complete = false;
  EXPECT_EQ(CheckInstance(history).front().verdict, Verdict::kUnknown);
}

TEST(RulesTest, ALockIsExercisedOnceAHolderHadToWait) {
  StoreModel store;
  checker::Evidence evidence;
  const auto missing_after = [&](const std::string& key) {
    const int64_t token = store.Write({{key, "value"}});
    evidence.locks.acquisitions.push_back({.name = key.substr(0, 1), .key = key, .token = token});
    return NotExercised("lock", evidence, store.Record().log);
  };
  EXPECT_EQ(missing_after("a/1"), "no lock was contended");
  EXPECT_EQ(missing_after("b/2"), "no lock was contended");
  EXPECT_EQ(missing_after("a/3"), "");
}

TEST(RulesTest, RegistersConfigsAndRepeatsNameWhatIsMissing) {
  checker::Evidence evidence;
  const auto missing = [&](const char* workload) {
    return NotExercised(workload, evidence, checker::EventLog());
  };
  evidence.registers.emplace_back();
  EXPECT_EQ(missing("register"), "no read returned a written value");
  evidence.registers.emplace_back().value = "1";
  EXPECT_EQ(missing("register"), "");

  const auto observe = [&](uint64_t process, int64_t revision) {
    evidence.config.observations.push_back(
        {.process = process, .revision = revision, .value = "", .layer = ""});
  };
  observe(1, 5);
  observe(2, 6);
  EXPECT_EQ(missing("config"), "no running service received a change");
  observe(1, 6);
  EXPECT_EQ(missing("config"), "");

  EXPECT_EQ(missing("write-once"), "");
  evidence.repeats_requests = true;
  EXPECT_EQ(missing("write-once"), "no repeated request was answered");
  evidence.once_writes.emplace_back().repeated.emplace_back();
  EXPECT_EQ(missing("write-once"), "");
}

}  // namespace
}  // namespace conclave::chaos
