// Revokes in one batch: they share a write where they can, and that changes no result.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/random.h"
#include "kvstore/engine/engine_steps.h"
#include "kvstore/testing/test_store.h"

namespace conclave::kv {
namespace {

void ApplyGrant(TestStore& store, int64_t lease) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(lease);
  request.set_ttl(60);
  store.Apply(CommandKind::kLeaseGrant, request);
}

void ApplyRevoke(TestStore& store, int64_t lease) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease);
  store.Apply(CommandKind::kLeaseRevoke, request);
}

TEST(RevokeBatch, LeasesThatExpireTogetherShareOneWrite) {
  constexpr int64_t kLeases = 100;
  for (const bool restarted : {false, true}) {
    TestStore store(EngineKind::kLevelDb);
    for (int64_t lease = 1; lease <= kLeases; ++lease) {
      ASSERT_TRUE(store.Grant(lease).ok());
      ASSERT_TRUE(store.Put(fmt::format("key/{}", lease), "v", lease).ok());
    }
    if (restarted) store.Restart();
    const uint64_t buffered = store.engine().BufferedBytes();
    const uint64_t steps = engine_steps;
    for (int64_t lease = 1; lease <= kLeases; ++lease) ApplyRevoke(store, lease);
    EXPECT_EQ(store.engine().BufferedBytes(), buffered);
    EXPECT_EQ(engine_steps > steps, restarted) << "only a restarted member looks for the keys";
    store->Commit();
    EXPECT_EQ(store->Stats().keys, 0);
  }
}

// One store knows the keys of its leases and batches commands. The other is restarted after each.
TEST(RevokeBatch, TheRollingHashDependsOnNeitherBatchesNorRestarts) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    Random random(seed);
    TestStore batching(EngineKind::kMemory);
    TestStore restarting(EngineKind::kMemory);
    for (int step = 0; step < 300; ++step) {
      const uint64_t action = random.Below(5);
      const auto lease = static_cast<int64_t>(random.Below(4));
      const std::string key(random.OneIn(8) ? 300 : 1, static_cast<char>('a' + random.Below(3)));
      for (TestStore* store : {&batching, &restarting}) {
        if (action == 0 && lease != 0) {
          ApplyGrant(*store, lease);
        } else if (action == 1) {
          ApplyRevoke(*store, lease);
        } else {
          store->Apply(CommandKind::kPut, TestStore::PutRequest(key, "v", lease));
        }
      }
      restarting->Commit();
      restarting.Restart();
      if (random.OneIn(12)) batching->Commit();
      ASSERT_EQ(batching->chain(), restarting->chain()) << "seed " << seed << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace conclave::kv
