// Timer leases, which `lock run --hold-at-least` uses, across leader changes and restarts.
#include "kvstore/proto/timer_lease.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/core/runtime.h"
#include "client/proto/rpc.pb.h"
#include "jepsen-style-tests/simulator/tests/recipe_test.h"

namespace conclave::sim {
namespace {

Co<absl::StatusOr<std::string>> SendKeepAlive(core::Core& core, std::string request) {
  core::StreamSpec spec{
      .method = "/etcdserverpb.Lease/LeaseKeepAlive", .message = std::move(request), .more = true};
  Co<absl::StatusOr<std::unique_ptr<core::Stream>>> open = core.calls().Open(std::move(spec));
  const absl::StatusOr<std::unique_ptr<core::Stream>> stream = co_await open;
  if (!stream.ok()) co_return stream.status();
  const absl::StatusOr<std::optional<std::string>> response = co_await (*stream)->Next();
  if (!response.ok()) co_return response.status();
  co_return response->value_or("");
}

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
  wire::LeaseKeepAliveRequest request;
  request.set_id(kLease);
  const auto renew = [&request](core::Core& core) {
    return SendKeepAlive(core, request.SerializeAsString());
  };
  wire::LeaseKeepAliveResponse response;
  ASSERT_TRUE(response.ParseFromString(Await(client_.runtime()->Run<std::string>(renew)).value()));
  ASSERT_EQ(response.ttl(), 100);
  RestartAll();
  ExpectExpiryIn(Seconds(100));
}

}  // namespace
}  // namespace conclave::sim
