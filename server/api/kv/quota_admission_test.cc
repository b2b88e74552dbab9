// Puts and transactions under the quotas of prefixes, on three members and simulated time.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/usage.h"
#include "server/api/test_api.h"
#include "server/limits/prefix_quotas.h"

namespace conclave::server {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::PutRequest;
using etcdserverpb::TxnRequest;
using Calls = std::vector<std::shared_ptr<FakeCall>>;

constexpr char kPutPath[] = "/etcdserverpb.KV/Put";
constexpr char kTxnPath[] = "/etcdserverpb.KV/Txn";

PutRequest PutOf(const std::string& key, size_t bytes = 1, int64_t lease = 0) {
  PutRequest put;
  put.set_key(key);
  put.set_value(std::string(bytes, 'v'));
  put.set_lease(lease);
  return put;
}

DeleteRangeRequest DeleteOf(const std::string& prefix) {
  DeleteRangeRequest removal;
  removal.set_key(prefix);
  removal.set_range_end(std::string(kv::PrefixRange(prefix).span().end));
  return removal;
}

// Returns a transaction that makes the put if `absent` does not exist.
TxnRequest PutUnless(const std::string& absent, const PutRequest& put) {
  TxnRequest txn;
  txn.add_compare()->set_key(absent);
  *txn.add_success()->mutable_request_put() = put;
  return txn;
}

TxnRequest Campaign(const std::string& name, int64_t lease, size_t bytes = 10) {
  const std::string key = fmt::format("{}/{:x}", name, lease);
  return PutUnless(key, PutOf(key, bytes, lease));
}

class QuotaTest : public testing::Test {
 protected:
  static NodeOptions Options() {
    NodeOptions options;
    options.core.tail_entries_max = options.log_keeper.entries_max = 50;
    return options;
  }

  PrefixQuotas& quotas(size_t member) { return *api_.member(member).context().quotas; }
  void Limit(const std::vector<PrefixQuota>& rules) {
    for (size_t member = 0; member < 3; ++member) quotas(member).SetRules(rules);
  }
  absl::Status Put(const std::string& key, size_t bytes = 1, size_t member = 0) {
    return api_.StatusOf(kPutPath, PutOf(key, bytes), member);
  }
  absl::Status Txn(const TxnRequest& txn) { return api_.StatusOf(kTxnPath, txn); }
  absl::Status Delete(const std::string& prefix, size_t member = 0) {
    return api_.StatusOf("/etcdserverpb.KV/DeleteRange", DeleteOf(prefix), member);
  }
  // Limits "a/" to three keys, and puts them.
  void FillThreeKeys() {
    Limit({{.name = "a/", .keys = 3}});
    for (const char* key : {"a/1", "a/2", "a/3"}) ASSERT_EQ(Put(key), absl::OkStatus());
  }
  // Starts puts of new keys under "a/" all at once, on the members in turn.
  Calls StartPuts(int count, size_t members, size_t bytes = 1) {
    Calls calls;
    for (int i = 0; i < count; ++i) {
      const PutRequest put = PutOf(fmt::format("a/{}", next_key_++), bytes);
      calls.push_back(api_.Start(i % members, kPutPath, put.SerializeAsString()));
    }
    return calls;
  }
  static int CountOk(const Calls& calls) {
    int ok = 0;
    for (const auto& call : calls) {
      EXPECT_TRUE(call->status() && (call->status()->ok() || IsQuotaExceeded(*call->status())));
      ok += call->status() == absl::OkStatus() ? 1 : 0;
    }
    return ok;
  }
  // Compares the running totals with a scan, and returns the keys of the first quota.
  int64_t CheckedKeys(size_t member = 0) {
    const std::vector<conclavepb::QuotaUsage> all = quotas(member).Usage();
    for (const conclavepb::QuotaUsage& usage : all) {
      etcdserverpb::RangeRequest range;
      range.set_key(usage.name());
      range.set_range_end(DeleteOf(usage.name()).range_end());
      etcdserverpb::RangeResponse listed;
      EXPECT_TRUE(api_.cluster().store(member).Range(range, &listed).ok());
      etcdserverpb::RangeResponse pairs;
      *pairs.mutable_kvs() = listed.kvs();
      EXPECT_EQ(usage.keys(), pairs.kvs_size()) << usage.name();
      EXPECT_EQ(usage.bytes(), pairs.ByteSizeLong()) << usage.name();
    }
    return all.front().keys();
  }

  TestApi api_{3, {}, {}, Options()};
  int next_key_ = 0;
};

TEST_F(QuotaTest, OnlyAWriteThatGrowsAFullPrefixFails) {
  FillThreeKeys();
  const absl::Status rejected = Put("a/4");
  EXPECT_TRUE(absl::IsResourceExhausted(rejected));
  EXPECT_THAT(std::string(MessageOf(rejected)),
              testing::HasSubstr("the prefix \"a/\" uses 3 of 3 keys, and the write would add 1"));
  EXPECT_EQ(quotas(0).Usage().front().rejected(), 1);
  EXPECT_TRUE(Put("a/1", 5000).ok());
  EXPECT_TRUE(Put("a").ok());
  EXPECT_TRUE(Put("a0").ok());
  EXPECT_TRUE(Delete("a/1").ok());
  EXPECT_TRUE(Put("a/4").ok());
  EXPECT_TRUE(api_.cluster().store(0).Alarms().empty());
}

TEST_F(QuotaTest, APrefixAboveItsBytesKeepsOverwritesThatDoNotGrow) {
  ASSERT_TRUE(Put("a/1", 5000).ok());
  Limit({{.name = "a/", .bytes = 1024}});
  for (int version = 0; version < 140; ++version) ASSERT_TRUE(Put("a/1", 5000).ok()) << version;
  EXPECT_TRUE(IsQuotaExceeded(Put("a/1", 5001)));
  EXPECT_TRUE(Put("a/1", 4000).ok());
  EXPECT_TRUE(IsQuotaExceeded(Put("a/2", 0)));
  EXPECT_TRUE(Put("a/1", 500).ok());
  EXPECT_TRUE(Put("a/2", 400).ok());
  EXPECT_TRUE(IsQuotaExceeded(Put("a/3", 400)));
}

TEST_F(QuotaTest, EachOfNestedQuotasApplies) {
  Limit({{.name = "a/", .keys = 3}, {.name = "a/b/", .keys = 1}});
  EXPECT_TRUE(Put("a/b/1").ok());
  EXPECT_THAT(std::string(MessageOf(Put("a/b/2"))), testing::HasSubstr("\"a/b/\" uses 1 of 1"));
  EXPECT_TRUE(Delete("a/b/").ok());
  for (const char* key : {"a/1", "a/2", "a/c"}) EXPECT_TRUE(Put(key).ok());
  EXPECT_THAT(std::string(MessageOf(Put("a/b/1"))), testing::HasSubstr("\"a/\" uses 3 of 3"));
}

TEST_F(QuotaTest, ATransactionCountsByItsTakenBranchAndItsDeletes) {
  FillThreeKeys();
  TxnRequest nested;
  nested.add_compare()->set_key("a/1");
  *nested.add_failure()->mutable_request_txn() = PutUnless("guard", PutOf("a/4"));
  EXPECT_TRUE(IsQuotaExceeded(Txn(nested)));
  ASSERT_TRUE(Put("guard").ok());
  EXPECT_TRUE(Txn(nested).ok());

  TxnRequest two_for_one;
  for (int twice = 0; twice < 2; ++twice) {
    *two_for_one.add_success()->mutable_request_delete_range() = DeleteOf("a/1");
  }
  *two_for_one.add_success()->mutable_request_put() = PutOf("a/4");
  TxnRequest move = two_for_one;
  *two_for_one.add_success()->mutable_request_put() = PutOf("a/5");
  EXPECT_TRUE(IsQuotaExceeded(Txn(two_for_one)));
  EXPECT_TRUE(Txn(move).ok());
  EXPECT_EQ(CheckedKeys(), 3);
}

TEST_F(QuotaTest, BothBranchesCountAboveTwiceTheLimit) {
  FillThreeKeys();
  const TxnRequest untaken = PutUnless("a/1", PutOf("a/4"));
  Limit({{.name = "a/", .keys = 2}});
  EXPECT_TRUE(Txn(untaken).ok());
  Limit({{.name = "a/", .keys = 1}});
  EXPECT_TRUE(IsQuotaExceeded(Txn(untaken)));
}

TEST_F(QuotaTest, AGuardedMoveOrALargeCleanupPassesAboveTwiceTheLimit) {
  for (int key = 10; key < 30; ++key) ASSERT_TRUE(Put(fmt::format("a/{}", key)).ok());
  Limit({{.name = "a/", .keys = 2}});
  TxnRequest move;
  move.add_success()->mutable_request_delete_range()->set_key("a/10");
  *move.add_success()->mutable_request_put() = PutOf("a/moved");
  EXPECT_TRUE(IsQuotaExceeded(Txn(move)));
  etcdserverpb::Compare& exists = *move.add_compare();
  exists.set_key("a/10");
  exists.set_result(etcdserverpb::Compare::GREATER);
  EXPECT_TRUE(Txn(move).ok());
  TxnRequest cleanup;
  *cleanup.add_success()->mutable_request_delete_range() = DeleteOf("a/2");
  *cleanup.add_success()->mutable_request_put() = PutOf("a/summary");
  EXPECT_TRUE(Txn(cleanup).ok());
  EXPECT_EQ(CheckedKeys(), 11);
}

TEST_F(QuotaTest, AMemberThatIsBehindDecidesOnTheCurrentKeys) {
  FillThreeKeys();
  ASSERT_TRUE(Put("guard").ok());
  const size_t leader = api_.leader();
  const size_t late = api_.follower();
  // The call starts while the member lacks the delete.
  const auto call_after_delete = [&](const std::string& deleted, const TxnRequest& txn) {
    api_.Run(Milliseconds(200));
    api_.cluster().Isolate(late);
    EXPECT_TRUE(Delete(deleted, leader).ok());
    api_.cluster().Heal();
    return api_.StatusOf(kTxnPath, txn, late);
  };
  EXPECT_TRUE(call_after_delete("a/1", PutUnless("a/4", PutOf("a/4"))).ok());
  EXPECT_TRUE(IsQuotaExceeded(call_after_delete("guard", PutUnless("guard", PutOf("a/5")))));
  EXPECT_EQ(CheckedKeys(late), 3);
}

TEST_F(QuotaTest, ConcurrentPutsOnOneMemberFillTheQuotaExactly) {
  Limit({{.name = "a/", .keys = 200}});
  const Calls fitting = StartPuts(150, 1);
  api_.Run(Seconds(3));
  EXPECT_EQ(CountOk(fitting), 150);
  const Calls too_many = StartPuts(500, 1);
  api_.Run(Seconds(3));
  EXPECT_EQ(CountOk(too_many), 50);
  EXPECT_EQ(CheckedKeys(), 200);
}

TEST_F(QuotaTest, EachOtherMemberOvershootsByATwentiethAtMost) {
  Limit({{.name = "a/", .bytes = 200'000}});
  const Calls calls = StartPuts(1500, 3, 1000);
  api_.Run(Seconds(3));
  EXPECT_EQ(CountOk(calls), CheckedKeys());
  EXPECT_GT(quotas(0).Usage().front().bytes(), 198'900);
  EXPECT_LE(quotas(0).Usage().front().bytes(), 220'000);
}

TEST_F(QuotaTest, WritesOfClientsThatLeaveCountUntilTheyAreApplied) {
  Limit({{.name = "a/", .keys = 20}});
  for (int i = 0; i < 100; ++i) StartPuts(1, 1).front()->Close();
  api_.Run(Seconds(1));
  EXPECT_EQ(CheckedKeys(), 1);
  EXPECT_TRUE(Put("a/last").ok());
}

TEST_F(QuotaTest, WaitingWritesFollowAReload) {
  Limit({{.name = "a/", .keys = 2}});
  const Calls calls = StartPuts(10, 1);
  Limit({});
  api_.Run(Seconds(1));
  EXPECT_EQ(CountOk(calls), 10);
}

TEST_F(QuotaTest, WaitingWritesOfADistantClusterAllPass) {
  Limit({{.name = "a/", .keys = 100}});
  api_.cluster().set_latency(Milliseconds(300));
  const Calls calls = StartPuts(100, 1);
  api_.Run(Seconds(10));
  ASSERT_FALSE(calls.back()->status().has_value());
  api_.Run(Seconds(30));
  EXPECT_EQ(CountOk(calls), 100);
}

TEST_F(QuotaTest, WaitingWritesEndWithoutAQuorum) {
  Limit({{.name = "a/", .keys = 10}});
  api_.cluster().Isolate(0);
  const Calls calls = StartPuts(10, 1);
  api_.Run(Seconds(20));
  for (const auto& call : calls) {
    ASSERT_TRUE(call->status().has_value());
    EXPECT_FALSE(call->status()->ok() || IsQuotaExceeded(*call->status())) << *call->status();
  }
}

TEST_F(QuotaTest, AnElectionUnderAFullPrefixKeepsChangingItsLeader) {
  FillThreeKeys();
  for (int64_t lease = 1; lease <= 1100; ++lease) {
    api_.Grant(lease, 60);
    ASSERT_TRUE(Txn(Campaign("a/leader", lease)).ok()) << lease;
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    ASSERT_TRUE(api_.StatusOf("/etcdserverpb.Lease/LeaseRevoke", revoke).ok());
  }
  api_.Grant(7, 60);
  for (int term = 0; term < 100; ++term) {
    ASSERT_TRUE(Txn(Campaign("a/leader", 7)).ok()) << term;
    ASSERT_TRUE(Delete("a/leader").ok());
  }
}

TEST_F(QuotaTest, ALockThatIsTakenAgainAndAgainUsesOnePlaceOfTheReserve) {
  FillThreeKeys();
  api_.Grant(7, 3600);
  for (int turn = 0; turn < 64; ++turn) {
    ASSERT_TRUE(Delete("a/lock").ok());
    ASSERT_TRUE(Txn(Campaign("a/lock", 7)).ok());
  }
  EXPECT_TRUE(Txn(Campaign("a/other", 7)).ok());
}

TEST_F(QuotaTest, AKeyThatLeavesItsLeaseStaysInTheReserve) {
  FillThreeKeys();
  api_.Grant(7, 3600);
  for (int job = 0; job < 100; ++job) {
    const std::string name = fmt::format("a/job{}", job);
    if (!Txn(Campaign(name, 7)).ok()) continue;
    EXPECT_TRUE(Put(name + "/7").ok());
  }
  EXPECT_EQ(CheckedKeys(), 3 + 64);
}

TEST_F(QuotaTest, ClaimsOfJobsLeaveHalfOfTheReserveToElections) {
  FillThreeKeys();
  for (int64_t lease = 1; lease <= 12; ++lease) {
    api_.Grant(lease, 3600);
    for (int job = 0; job < 50; ++job) {
      const std::string key = fmt::format("a/{}-{}-task", lease, job);
      Txn(PutUnless(key, PutOf(key, 1, lease))).IgnoreError();
    }
  }
  EXPECT_EQ(CheckedKeys(), 3 + 512);
  EXPECT_TRUE(Txn(Campaign("a/leader", 12)).ok());
}

TEST_F(QuotaTest, ConcurrentTransactionsDoNotShareTheSpaceOfOneDelete) {
  FillThreeKeys();
  Calls calls;
  for (int worker = 0; worker < 10; ++worker) {
    TxnRequest txn;
    *txn.add_success()->mutable_request_delete_range() = DeleteOf("a/1");
    *txn.add_success()->mutable_request_put() = PutOf(fmt::format("a/new{}", worker));
    calls.push_back(api_.Start(0, kTxnPath, txn.SerializeAsString()));
  }
  api_.Run(Seconds(1));
  EXPECT_EQ(CountOk(calls), 1);
  EXPECT_EQ(CheckedKeys(), 3);
}

TEST_F(QuotaTest, TheReserveServesOnlyCandidatesAndIsBounded) {
  FillThreeKeys();
  for (int64_t lease = 1; lease <= 17; ++lease) api_.Grant(lease, 3600);
  EXPECT_TRUE(IsQuotaExceeded(api_.StatusOf(kPutPath, PutOf("a/4", 1, 1))));
  EXPECT_TRUE(IsQuotaExceeded(Txn(PutUnless("a/4", PutOf("a/4")))));
  EXPECT_TRUE(IsQuotaExceeded(Txn(Campaign("a/large", 1, 5000))));
  for (int64_t lease = 1; lease <= 16; ++lease) {
    for (int lock = 0; lock < 64; ++lock) {
      ASSERT_TRUE(Txn(Campaign(fmt::format("a/lock{}", lock), lease)).ok());
    }
    v3lockpb::LockRequest lock;
    lock.set_name("a/one-more");
    lock.set_lease(lease);
    EXPECT_TRUE(IsQuotaExceeded(api_.StatusOf("/v3lockpb.Lock/Lock", lock)));
  }
  EXPECT_TRUE(IsQuotaExceeded(Txn(Campaign("a/leader", 17))));
  EXPECT_EQ(CheckedKeys(), 3 + 1024);
}

TEST_F(QuotaTest, TotalsFollowRandomWritesASnapshotAndALargeDelete) {
  Limit(
      {{.name = "a", .keys = 100'000}, {.name = "a/1", .keys = 100'000}, {.name = "b", .keys = 9}});
  for (size_t member = 0; member < 3; ++member) ASSERT_EQ(CheckedKeys(member), 0);
  const size_t leader = api_.leader();
  const size_t late = api_.follower();
  api_.cluster().Isolate(late);
  Random random(3);
  for (int round = 0; round < 150; ++round) {
    TxnRequest txn;
    const uint64_t first = random.Below(20'000);
    for (uint64_t key = first; key < first + 100; ++key) {
      *txn.add_success()->mutable_request_put() =
          PutOf(fmt::format("a/{}", key), random.Below(200));
    }
    ASSERT_TRUE(api_.StatusOf(kTxnPath, txn, leader).ok());
    ASSERT_TRUE(Delete(fmt::format("a/{}", random.Between(100, 999)), leader).ok());
  }
  api_.cluster().Heal();
  api_.Run(Seconds(10));
  ASSERT_EQ(api_.cluster().node(late).stats().snapshots_fetched.installed, 1u);
  const int64_t before = CheckedKeys(leader);
  EXPECT_EQ(CheckedKeys(late), before);
  ASSERT_TRUE(Delete("a/1").ok());
  api_.Run(Seconds(1));
  for (size_t member = 0; member < 3; ++member) EXPECT_LT(CheckedKeys(member), before - 4000);
}

}  // namespace
}  // namespace conclave::server
