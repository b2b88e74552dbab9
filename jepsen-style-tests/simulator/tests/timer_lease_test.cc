// Timer leases, which `lock run --hold-at-least` uses, across leader changes and restarts.
#include "kvstore/proto/timer_lease.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>

#include "client/core/runtime.h"
#include "client/proto/rpc.pb.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {
namespace {

class TimerLeaseTest : public RecipeTest {
 protected:
  static constexpr int64_t kLease = kv::TimerLeaseId(0);

  // Writes a key on a timer lease of 100 s, and lets 40 s pass.
  void SetUp() override {
    wire::LeaseGrantRequest grant;
    grant.set_id(kLease);
    grant.set_ttl(100);
    ASSERT_TRUE(
        Await(client_.Call("/etcdserverpb.Lease/LeaseGrant", grant.SerializeAsString())).ok());
    ASSERT_TRUE(Await(client_.Put("timer", "", {.lease = kLease})).ok());
    Run(Seconds(40));
  }

  void RestartAll() {
    for (size_t i = 0; i < world().size(); ++i) world().EndMember(i, EndOfProcess::kKill);
    for (size_t i = 0; i < world().size(); ++i) world().StartMember(i);
  }

  void ExpectExpiryIn(Duration left) {
    Run(left - Seconds(1));
    EXPECT_TRUE(Await(client_.Get("timer")).value().has_value());
    Run(Seconds(8));
    EXPECT_FALSE(Await(client_.Get("timer")).value().has_value());
  }

  const conclave::Client client_ = client("a");
};

TEST_F(TimerLeaseTest, KeepsItsRemainingTimeAfterALeaderChange) {
  size_t leader = 0;
  while (&world().member(leader) != world().leader()) ++leader;
  world().EndMember(leader, EndOfProcess::kKill);
  ExpectExpiryIn(Seconds(60));
}

TEST_F(TimerLeaseTest, KeepsItsRemainingTimeAfterARestart) {
  RestartAll();
  ExpectExpiryIn(Seconds(60));
}

TEST_F(TimerLeaseTest, ARenewalSurvivesARestart) {
  const auto renew = [](core::Core& core) { return core.keepalives().Renew(kLease, Seconds(5)); };
  ASSERT_EQ(Await(client_.runtime()->Run<core::LeaseTerm>(renew)).value().ttl_s, 100);
  RestartAll();
  ExpectExpiryIn(Seconds(100));
}

}  // namespace
}  // namespace conclave::sim
