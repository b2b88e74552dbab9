// Puts that would make a lease too large to revoke.
#include "server/api/leases/lease_limit.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "server/api/test_api.h"
#include "server/stages/delete_size.h"

namespace conclave::server {
namespace {

class LeaseLimitTest : public testing::Test {
 protected:
  static constexpr int64_t kKeysMax = 5000;  // enough for a large command
  static constexpr char kTxnPath[] = "/etcdserverpb.KV/Txn";

  LeaseLimitTest() { api_.Grant(7, 3600); }

  static NodeOptions Options() {
    NodeOptions options;
    options.space.delete_memory_bytes = RevokeMemory({kKeysMax, 5 * kKeysMax});
    options.core.tail_entries_max = options.log_keeper.entries_max = 5;
    return options;
  }
  static etcdserverpb::PutRequest PutOf(int key, int64_t lease = 7) {
    etcdserverpb::PutRequest put;
    put.set_key(fmt::format("{:05}", key));
    put.set_lease(lease);
    return put;
  }
  static etcdserverpb::TxnRequest HundredPuts(int first) {
    etcdserverpb::TxnRequest txn;
    for (int i = 0; i < 100; ++i) *txn.add_success()->mutable_request_put() = PutOf(first + i);
    return txn;
  }
  absl::Status Put(int key, int64_t lease = 7) {
    return api_.StatusOf("/etcdserverpb.KV/Put", PutOf(key, lease));
  }
  void Fill() {
    for (int i = 0; i < kKeysMax; i += 100) {
      ASSERT_EQ(api_.StatusOf(kTxnPath, HundredPuts(i), api_.leader()), absl::OkStatus());
    }
    api_.Run(Seconds(1));
  }
  int64_t KeysAt(size_t member) { return api_.cluster().store(member).lessor().SizeOf(7).keys; }

  TestApi api_{3, {}, {}, Options()};
};

TEST_F(LeaseLimitTest, OnlyNewKeysOfAFullLeaseAreRejected) {
  Fill();
  EXPECT_TRUE(absl::IsInvalidArgument(Put(9000)));
  EXPECT_TRUE(absl::IsInvalidArgument(api_.StatusOf(kTxnPath, HundredPuts(4950))));
  EXPECT_EQ(LeaseLimit::LargeLeases(api_.cluster().node(0)).at(0).percent, 100);
  EXPECT_TRUE(Put(1).ok());
  api_.Grant(8, 3600);
  EXPECT_TRUE(Put(1, 8).ok());
  EXPECT_TRUE(Put(9000).ok());
}

TEST_F(LeaseLimitTest, SizesFollowASnapshotARestartAndALargeDelete) {
  const size_t late = api_.follower();
  api_.cluster().Isolate(late);
  Fill();
  api_.cluster().Heal();
  api_.Run(Seconds(10));
  ASSERT_EQ(api_.cluster().node(late).stats().snapshots_fetched.installed, 1u);
  EXPECT_EQ(KeysAt(late), kKeysMax);
  api_.Stop(late);
  api_.cluster().Restart(late);
  api_.Run(Seconds(10));
  etcdserverpb::DeleteRangeRequest removal;
  removal.set_key("0");
  removal.set_range_end("04500");
  ASSERT_TRUE(api_.StatusOf("/etcdserverpb.KV/DeleteRange", removal).ok());
  api_.Run(Seconds(1));
  for (size_t member = 0; member < 3; ++member) EXPECT_EQ(KeysAt(member), 500);
}

TEST_F(LeaseLimitTest, ConcurrentPutsPassTheLimitByAtMostOneRequestOfEachMember) {
  for (int i = 0; i < 200; ++i)
    api_.Start(i % 3, kTxnPath, HundredPuts(100 * i).SerializeAsString());
  api_.Run(Seconds(5));
  EXPECT_NEAR(KeysAt(0), kKeysMax, 300);
}

TEST(RevokeMemoryTest, TheBytesOfALongKeyCountTwice) {
  const auto memory = [](size_t bytes) {
    return RevokeMemory(kv::LeaseSize::Of(std::string(bytes, 'k')));
  };
  EXPECT_EQ(memory(60'100) - memory(60'000), 2 * (memory(200) - memory(100)));
}

}  // namespace
}  // namespace conclave::server
