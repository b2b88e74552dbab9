#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "kvstore/engine/engine_steps.h"
#include "kvstore/testing/random_requests.h"
#include "kvstore/testing/test_store.h"
#include "kvstore/validate.h"
#include "kvstore/watch/testing/recording_sink.h"

namespace conclave::kv {
namespace {

constexpr size_t kLimit = 50;
constexpr int64_t kLease = 9;

StoreOptions WithLimit(size_t limit) { return {.watch = {}, .large_delete_keys = limit}; }

template <typename Request>
Bytes CommandOf(CommandKind kind, const Request& request, const std::string& id = "") {
  const std::string bytes = request.SerializeAsString();
  return EncodeCommand({kind, 1, 1}, bytes, {.id = id, .fingerprint = FingerprintOf(bytes)});
}

etcdserverpb::DeleteRangeRequest PrefixDelete(const std::string& folder) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(folder + "/");
  request.set_range_end(folder + "0");
  return request;
}

Bytes DeleteOf(const std::string& folder) {
  return CommandOf(CommandKind::kDeleteRange, PrefixDelete(folder));
}

Bytes RevokeOf(int64_t lease) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease);
  return CommandOf(CommandKind::kLeaseRevoke, request);
}

void Fill(TestStore& store, const std::string& folder, size_t keys, int64_t lease = 0) {
  for (size_t i = 0; i < keys; ++i) {
    store.Apply(CommandKind::kPut,
                TestStore::PutRequest(fmt::format("{}/{}", folder, i), "v", lease));
  }
  store->Commit();
}

std::optional<ApplyResult> Try(TestStore& store, const Bytes& command) {
  return store->ApplyIfCached(store->applied_index() + 1, TestStore::kTerm, command.view(), true);
}

// Runs the work of a deferred command on another thread. Returns false if it has none.
bool RunDeferred(TestStore& store, const Bytes& command) {
  store->Commit();
  std::vector<ColdRead> reads = store->ColdReads(command.view());
  for (ColdRead& read : reads) {
    std::thread(std::move(read)).join();  // tidy: allow(determinism) steps count per thread
  }
  return !reads.empty();
}

ApplyResult Finish(TestStore& store, const Bytes& command) {
  return store->Apply(store->applied_index() + 1, TestStore::kTerm, command.view(), true);
}

Bytes RandomCommand(RandomRequests& requests, const Store& store) {
  Random& random = requests.random();
  const std::string id = random.OneIn(3) ? fmt::format("{:016}", random.Below(300)) : "";
  switch (random.Below(16)) {
    case 0:
      return CommandOf(CommandKind::kDeleteRange, requests.DeleteRange(), id);
    case 1:
      return RevokeOf(requests.Lease());
    case 2: {
      etcdserverpb::CompactionRequest request;
      request.set_revision(store.revision() - 3);
      return CommandOf(CommandKind::kCompact, request);
    }
    case 3:
    case 4: {
      etcdserverpb::LeaseGrantRequest request;
      request.set_id(random.OneIn(2) ? 1 : 2);
      return CommandOf(CommandKind::kLeaseGrant, request);
    }
    case 5:
    case 6: {
      const auto txn = requests.Txn(store.compact_revision(), store.revision());
      if (Validate(txn, KeysOf(txn), 128).ok()) return CommandOf(CommandKind::kTxn, txn, id);
      [[fallthrough]];
    }
    default:
      return CommandOf(CommandKind::kPut, requests.Put(), id);
  }
}

TEST(LargeCommand, ARevokeDoesNotDeleteAKeyThatHasLeftItsLease) {
  TestStore store(EngineKind::kLevelDb, WithLimit(kLimit));
  ASSERT_TRUE(store.Grant(kLease).ok());
  Fill(store, "a", kLimit);
  ASSERT_TRUE(store.Put("a/leased", "v", kLease).ok());
  ASSERT_FALSE(Try(store, DeleteOf("a")).has_value());
  ASSERT_TRUE(RunDeferred(store, DeleteOf("a")));
  ASSERT_TRUE(Finish(store, DeleteOf("a")).status.ok());
  store->Commit();
  ASSERT_TRUE(store.Put("a/leased", "without a lease").ok());
  ASSERT_TRUE(store.Revoke(kLease).ok());
  EXPECT_EQ(store.Read("a/leased"), "a/leased=without a lease");
}

TEST(LargeCommand, WaitsForTheFlushOfALargeBuffer) {
  LevelDbOptions engine = TestEngineOptions();
  engine.write_buffer_bytes = 64 << 20;
  for (const size_t megabytes : {1, 20}) {
    TestStore store(EngineKind::kLevelDb, WithLimit(kLimit), engine);
    Fill(store, "a", kLimit);
    ASSERT_TRUE(store.Put("other", std::string(megabytes << 20, 'v')).ok());
    ASSERT_FALSE(Try(store, DeleteOf("a")).has_value());
    ASSERT_TRUE(RunDeferred(store, DeleteOf("a")));
    EXPECT_EQ(store.engine().BufferedBytes() == 0, megabytes == 20);
    EXPECT_TRUE(Finish(store, DeleteOf("a")).status.ok());
    store->Commit();
    EXPECT_EQ(store->Stats().keys, 1);
  }
}

TEST(LargeCommand, GivesTheResultsAndHashesOfAnOrdinaryCommand) {
  TestStore ordinary;
  TestStore deferring(EngineKind::kLevelDb, WithLimit(2));
  RandomRequests requests(54);
  int deferred = 0;
  for (int i = 0; i < 6000; ++i) {
    const Bytes command = RandomCommand(requests, *ordinary);
    std::optional<ApplyResult> result = Try(deferring, command);
    if (!result) {
      deferred += RunDeferred(deferring, command) ? 1 : 0;
      deferring->CompactStep();
      result = Finish(deferring, command);
    }
    ASSERT_EQ(TextOf(*result), TextOf(Finish(ordinary, command))) << i;
    ASSERT_EQ(deferring->chain(), ordinary->chain()) << i;
    for (const int64_t lease : {1, 2}) {
      ASSERT_EQ(deferring->lessor().SizeOf(lease).keys, ordinary->lessor().SizeOf(lease).keys) << i;
    }
    if (i % 20 != 0) continue;
    for (TestStore* store : {&ordinary, &deferring}) {
      (*store)->Commit();
      store->CompactFully();
      if (i % 500 == 0) store->Restart();
    }
    ASSERT_EQ(deferring->Hash(), ordinary->Hash()) << i;
    ASSERT_EQ(deferring->KeptBytes(), ordinary->KeptBytes()) << i;
    ASSERT_EQ(deferring->Stats().keys, ordinary->Stats().keys) << i;
    ASSERT_EQ(deferring->Stats().counts.deletes, ordinary->Stats().counts.deletes) << i;
  }
  EXPECT_GT(deferred, 100);
}

TEST(LargeCommand, EngineStepsOfTheCallingThreadDoNotGrowWithTheKeys) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = PrefixDelete("a");
  for (const Bytes& command :
       {DeleteOf("a"), RevokeOf(kLease), CommandOf(CommandKind::kTxn, txn)}) {
    const auto steps_for = [&command](size_t keys) {
      LevelDbOptions engine = StoreEngineOptions();
      engine.drained = true;  // for reproducible steps
      TestStore store(EngineKind::kLevelDb, WithLimit(kLimit), engine);
      EXPECT_TRUE(store.Grant(kLease).ok());
      Fill(store, "a", keys, kLease);
      store.Restart();
      const uint64_t before = engine_steps;
      if (!Try(store, command)) {
        RunDeferred(store, command);
        Finish(store, command);
      }
      store->Commit();
      EXPECT_EQ(store->Stats().keys, 0);
      return engine_steps - before;
    };
    EXPECT_LT(steps_for(10'000), 2 * steps_for(1000));
  }
}

TEST(LargeCommand, EngineStepsDoNotGrowWithUnrelatedLeases) {
  for (const Bytes& command : {DeleteOf("a"), RevokeOf(kLease)}) {
    const auto steps_beside = [&command](int64_t leases) {
      LevelDbOptions engine = StoreEngineOptions();
      engine.drained = true;  // for reproducible steps
      TestStore store(EngineKind::kLevelDb, WithLimit(kLimit), engine);
      for (int64_t id = kLease; id <= kLease + leases; ++id) EXPECT_TRUE(store.Grant(id).ok());
      Fill(store, "a", 2 * kLimit, kLease);
      store.Restart();
      EXPECT_FALSE(Try(store, command).has_value());
      store->Commit();
      const uint64_t before = engine_steps;
      for (ColdRead& read : store->ColdReads(command.view())) read();
      const uint64_t steps = engine_steps - before;
      EXPECT_TRUE(Finish(store, command).status.ok());
      store->Commit();
      EXPECT_EQ(store->Stats().keys, 0);
      return steps;
    };
    EXPECT_LT(steps_beside(50'000), 2 * steps_beside(1000));
  }
}

TEST(LargeCommand, IsAtomicForReadersWatchersAndCrashes) {
  TestStore store(EngineKind::kLevelDb, WithLimit(kLimit));
  Fill(store, "a", 1000);
  const uint32_t hash = store->Hash();
  const Bytes command = DeleteOf("a");
  ASSERT_FALSE(Try(store, command));
  ASSERT_TRUE(RunDeferred(store, command));
  store.engine().Flush();
  store.Crash();
  ASSERT_EQ(store->Hash(), hash);

  RecordingSink sink;
  const std::unique_ptr<WatchStream> stream = store->watches().NewStream(&sink);
  stream->Create({.key = "a/999"});
  stream->Create({.key = "a/", .range_end = "a0"});
  stream->Create({.key = "b/0"});
  sink.Take();
  ASSERT_FALSE(Try(store, command));
  ASSERT_TRUE(RunDeferred(store, command));
  EXPECT_EQ(store.Read("a/7"), "a/7=v");
  EXPECT_EQ(store->Hash(), hash);
  Finish(store, command);
  Fill(store, "b", 1);
  EXPECT_EQ(store.Read("a/7"), "");
  EXPECT_EQ(sink.messages().size(), 1U) << "the watcher of another key stays synced";
  while (store->watches().Run(Instant())) {
  }
  std::vector<size_t> events(3);
  for (const ReceivedMessage& received : sink.messages()) {
    events.at(static_cast<size_t>(received.message.watch_id)) += received.events.size();
  }
  EXPECT_EQ(events, (std::vector<size_t>{1, 1000, 1}));
}

TEST(LargeCommand, SmallDeletesEndTheirDrainAndALargeOneIsStillDeferred) {
  TestStore store(EngineKind::kMemory, WithLimit(kLimit));
  for (const char* folder : {"a", "b", "c"}) Fill(store, folder, kLimit - 1);
  Fill(store, "d", kLimit);
  EXPECT_TRUE(Try(store, DeleteOf("a")));
  EXPECT_TRUE(Try(store, DeleteOf("b")));
  EXPECT_FALSE(Try(store, DeleteOf("c")));
  EXPECT_FALSE(Try(store, DeleteOf("d")));
  EXPECT_TRUE(RunDeferred(store, DeleteOf("d")));
}

TEST(LargeCommand, OnlyTheTakenBranchesOfATransactionCount) {
  TestStore store(EngineKind::kMemory, WithLimit(kLimit));
  Fill(store, "a", kLimit);
  etcdserverpb::TxnRequest deleting;
  *deleting.add_success()->mutable_request_delete_range() = PrefixDelete("a");
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_txn();
  *txn.add_failure()->mutable_request_txn() = deleting;
  EXPECT_TRUE(Try(store, CommandOf(CommandKind::kTxn, txn)));
  txn.add_compare()->set_key("a/0");  // fails, because its version is not 0
  EXPECT_FALSE(Try(store, CommandOf(CommandKind::kTxn, txn)));
}

TEST(LargeCommand, PreviousValuesCountAsWork) {
  TestStore store(EngineKind::kLevelDb, WithLimit(kLimit));
  ASSERT_TRUE(store.Put("a/1", std::string(kLimit << 10, 'v')).ok());
  etcdserverpb::DeleteRangeRequest request = PrefixDelete("a");
  request.set_prev_kv(true);
  EXPECT_FALSE(Try(store, CommandOf(CommandKind::kDeleteRange, request)));
  EXPECT_TRUE(Try(store, DeleteOf("a")));
}

}  // namespace
}  // namespace conclave::kv
