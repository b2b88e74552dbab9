#include "server/limits/rate_limits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"
#include "fmt/format.h"
#include "server/rpc/retry_after.h"

namespace conclave::server {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr Instant kStart{Seconds(1000)};

void SetRulesOf(RateLimits& limits, std::string_view text) {
  absl::StatusOr<LimitRules> rules = ParseLimits(text);
  ASSERT_TRUE(rules.ok()) << rules.status();
  limits.SetRules(*std::move(rules));
}

CallSource User(std::string_view user, std::string_view method = "/etcdserverpb.KV/Put") {
  return {.user = user, .method = method};
}

// How many of so many calls are let in.
int CountPassed(RateLimits& limits, const CallSource& source, int calls, Instant now) {
  int passed = 0;
  for (int i = 0; i < calls; ++i) passed += limits.Take(source, 0, now).ok() ? 1 : 0;
  return passed;
}

TEST(RateLimitsTest, TakeBytesIgnoresTheLimitOnRequests) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{per: all, requests: 2/min, bytes: 10kB/min}]");
  EXPECT_TRUE(limits.TakeBytes(User("a"), 4000, kStart).ok());
  EXPECT_EQ(CountPassed(limits, User("a"), 3, kStart), 2);
  EXPECT_TRUE(limits.TakeBytes(User("a"), 4000, kStart).ok());
  EXPECT_EQ(RetryAfterOf(limits.TakeBytes(User("a"), 4000, kStart)), "60");
}

TEST(RateLimitsTest, ARefusalNamesTheRuleAndTheTime) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{user: batch, requests: 20/s}]");
  EXPECT_EQ(CountPassed(limits, User("batch"), 30, kStart), 20);
  Duration wait{};
  const absl::Status status = limits.Take(User("batch"), 0, kStart + Milliseconds(650), &wait);
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(status.message(),
            "conclave: rate limit of user batch: 20 requests a second: try again in 0.35 s");
  EXPECT_EQ(RetryAfterOf(status), "1");
  EXPECT_EQ(wait, Milliseconds(350));
  EXPECT_TRUE(limits.Take(User("other"), 0, kStart, &wait).ok());
  EXPECT_EQ(wait, Duration::zero());
}

TEST(RateLimitsTest, TheTextSaysWhoseCallsCount) {
  struct Case {
    std::string_view rule;
    std::string_view text;
  };
  const CallSource source{
      .user = "u", .certificate = "c", .address = "10.0.0.1", .method = "/etcdserverpb.KV/Range"};
  for (const Case& one : {
           Case{"per: all, requests: 1/10s", "all clients: 1 request in 10 s: try again in 10 s"},
           {"per: user, requests: 1/min", "user u: 1 request a minute: try again in 60 s"},
           {"per: certificate, requests: 1/h",
            "certificate c: 1 request an hour: try again in 60 min"},
           {"per: address, requests: 1/2h",
            "address 10.0.0.1: 1 request in 2 h: try again in 120 min"},
           {"address: 10.0.0.0/8, user: u, requests: 1/s",
            "user u with address 10.0.0.0/8: 1 request a second"},
           {"per: user, methods: [KV/Range, Auth], requests: 1/s",
            "user u for KV/Range, Auth: 1 request a second"},
           {"per: user, bytes: 1MiB/s", "user u: 1 MiB a second"},
           {"per: user, bytes: 3000B/s", "user u: 3 kB a second"},
       }) {
    RateLimits limits;
    SetRulesOf(limits, fmt::format("limits: [{{{}}}]", one.rule));
    EXPECT_TRUE(limits.Take(source, 2 << 20, kStart).ok());
    EXPECT_THAT(std::string(limits.Take(source, 2 << 20, kStart).message()),
                StartsWith(fmt::format("conclave: rate limit of {}", one.text)));
  }
}

TEST(RateLimitsTest, WhatNoRuleNamesIsFree) {
  RateLimits limits;
  EXPECT_EQ(CountPassed(limits, User("a"), 1000, kStart), 1000);  // before there are rules
  SetRulesOf(limits, "limits: [{per: user, methods: KV/Txn, requests: 1/s}]");
  EXPECT_EQ(CountPassed(limits, User("a"), 1000, kStart), 1000);
  EXPECT_EQ(CountPassed(limits, User("a", "/etcdserverpb.KV/Txn"), 1000, kStart), 1);
  // Who has not signed in has no user to be counted for.
  EXPECT_EQ(CountPassed(limits, User("", "/etcdserverpb.KV/Txn"), 1000, kStart), 1000);
}

TEST(RateLimitsTest, LeasesHealthAndMembershipNeverWait) {
  RateLimits limits;
  SetRulesOf(limits,
             "limits: [{per: all, requests: 1/d}, {per: all, methods: [Maintenance, Auth], "
             "requests: 1/d}]");
  EXPECT_EQ(CountPassed(limits, User("a"), 10, kStart), 1);
  for (const char* method : {"/etcdserverpb.Lease/LeaseGrant", "/etcdserverpb.Lease/LeaseKeepAlive",
                             "/etcdserverpb.Lease/LeaseRevoke", "/etcdserverpb.Cluster/MemberAdd",
                             "/etcdserverpb.Cluster/MemberList", "/grpc.health.v1.Health/Check",
                             "/etcdserverpb.Auth/AuthStatus", "/etcdserverpb.Maintenance/Status",
                             "/etcdserverpb.Maintenance/Alarm"}) {
    EXPECT_EQ(CountPassed(limits, User("a", method), 100, kStart), 100) << method;
  }
}

TEST(RateLimitsTest, ARefusedCallCountsInNoRule) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{per: all, requests: 10/s}, {user: greedy, requests: 2/s}]");
  EXPECT_EQ(CountPassed(limits, User("greedy"), 100, kStart), 2);
  EXPECT_EQ(CountPassed(limits, User("other"), 100, kStart), 8);
}

TEST(RateLimitsTest, AddressesCountByClient) {
  RateLimits limits;
  SetRulesOf(limits,
             "limits: [{per: address, address: 10.0.0.0/8, requests: 1/s}, "
             "{per: address, address: '2001:db8::/32', requests: 1/s}]");
  const auto passes = [&](std::string_view address) {
    return limits.Take({.address = address, .method = "/etcdserverpb.KV/Put"}, 0, kStart).ok();
  };
  EXPECT_TRUE(passes("10.0.0.1"));
  EXPECT_FALSE(passes("10.0.0.1"));
  EXPECT_FALSE(passes("::ffff:10.0.0.1"));  // the same client by the other kind of socket
  EXPECT_TRUE(passes("10.0.0.2"));
  EXPECT_TRUE(passes("11.0.0.1") && passes("11.0.0.1"));
  EXPECT_TRUE(passes("2001:db8::1"));
  EXPECT_FALSE(passes("2001:db8::2"));  // who has one address of a /64 has them all
  EXPECT_TRUE(passes("2001:db8:0:1::1"));
  EXPECT_TRUE(passes("") && passes(""));
}

TEST(RateLimitsTest, ARequestLargerThanTheLimitHasItsTurnAndItsPrice) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{per: user, bytes: 1000KiB/s}]");
  EXPECT_TRUE(limits.Take(User("a"), 1, kStart).ok());
  Duration wait{};
  EXPECT_FALSE(limits.Take(User("a"), 2500 << 10, kStart, &wait).ok());
  EXPECT_EQ(wait, Seconds(1));
  EXPECT_TRUE(limits.Take(User("a"), 2500 << 10, kStart + wait).ok());
  EXPECT_FALSE(limits.Take(User("a"), 1, kStart + wait, &wait).ok());
  EXPECT_EQ(wait, Seconds(3));
}

TEST(RateLimitsTest, AnEvenPaceAtTheLimitIsNeverRefused) {
  for (const int limit : {1, 7, 32, 33, 100, 1000, 2023}) {
    RateLimits limits;
    SetRulesOf(limits, fmt::format("limits: [{{per: user, requests: {}/s}}]", limit));
    for (int i = 0; i < 5 * limit; ++i) {
      // Rounded up, so as not to be faster than the limit.
      const Duration since_start{(i * Seconds(1).count() + limit - 1) / limit};
      ASSERT_TRUE(limits.Take(User("a"), 0, kStart + since_start).ok()) << limit << " " << i;
    }
  }
}

// Who asks for five times as much gets the limit, and nobody else notices.
TEST(RateLimitsTest, AGreedyClientGetsItsLimitAndTheOthersTheirs) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{per: user, requests: 100/s}]");
  int greedy = 0;
  for (int i = 0; i < 10'000; ++i) {  // 20 s
    const Instant now = kStart + i * Milliseconds(2);
    greedy += limits.Take(User("greedy"), 0, now).ok() ? 1 : 0;
    if (i % 5 != 0) continue;
    ASSERT_TRUE(limits.Take(User("modest"), 0, now).ok());
  }
  EXPECT_GE(greedy, 2000);
  EXPECT_LE(greedy, 20 * (100 + 100 / 32));
}

TEST(RateLimitsTest, CountsOfUnchangedRulesGoOn) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{user: a, requests: 5/s}, {user: b, requests: 5/s}]");
  EXPECT_EQ(CountPassed(limits, User("a"), 3, kStart), 3);
  EXPECT_EQ(CountPassed(limits, User("b"), 3, kStart), 3);
  SetRulesOf(limits, "limits: [{user: b, requests: 6/s}, {user: a, requests: 5/s}]");
  EXPECT_EQ(CountPassed(limits, User("a"), 10, kStart), 2);
  EXPECT_EQ(CountPassed(limits, User("b"), 10, kStart), 6);
  limits.SetRules({});
  EXPECT_EQ(CountPassed(limits, User("a"), 10, kStart), 10);
}

TEST(RateLimitsTest, IdleSourcesAreForgottenAndTheirNumberIsBounded) {
  RateLimits limits;
  SetRulesOf(limits, "limits: [{per: user, requests: [2/s, 10/min]}]");
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_TRUE(limits.Take(User(std::to_string(i)), 0, kStart).ok());
  }
  EXPECT_EQ(limits.sources(), 10'000u);
  // Those for whom there is no room share a count.
  EXPECT_TRUE(limits.Take(User("x"), 0, kStart).ok());
  EXPECT_TRUE(limits.Take(User("y"), 0, kStart).ok());
  EXPECT_THAT(std::string(limits.Take(User("z"), 0, kStart).message()),
              HasSubstr("rate limit of user z and others: 2 requests a second"));
  EXPECT_EQ(CountPassed(limits, User("17"), 5, kStart), 1);
  EXPECT_EQ(limits.sources(), 10'000u);

  // After a minute each new one makes room for itself and one more.
  const Instant later = kStart + Seconds(60);
  for (int i = 0; i < 5000; ++i) {
    ASSERT_TRUE(limits.Take(User(fmt::format("new {}", i)), 0, later).ok());
  }
  EXPECT_EQ(limits.sources(), 5000u);
}

// Every accepted call, and what the rules mean, told by looking at all of them.
class PlainModel {
 public:
  struct Call {
    std::string user;
    std::string address;
    size_t bytes;
    Instant at;
  };

  explicit PlainModel(LimitRules rules) : rules_(std::move(rules)) {}

  void Accept(Call call) { accepted_.push_back(std::move(call)); }

  // Whether some quota is exceeded by more than the room that is documented, with all so far.
  bool IsTooMuch(const Call& last) const {
    return AnyQuota(last, [&](const LimitRule& rule, const Quota& quota, bool bytes) {
      const uint64_t room = quota.amount > 32 ? quota.amount / 32 : 0;
      return SumOf(rule, last, bytes, quota.length) > quota.amount + room;
    });
  }

  // Whether the call would exceed a quota, had its period 1/32 more.
  bool MayBeRefused(const Call& call) const {
    return AnyQuota(call, [&](const LimitRule& rule, const Quota& quota, bool bytes) {
      const Duration length = quota.length + quota.length / 32;
      return SumOf(rule, call, bytes, length) + (bytes ? call.bytes : 1) > quota.amount;
    });
  }

 private:
  template <typename Judge>
  bool AnyQuota(const Call& call, Judge judge) const {
    return std::any_of(rules_.rules.begin(), rules_.rules.end(), [&](const LimitRule& rule) {
      if (!rule.user.empty() && rule.user != call.user) return false;
      const auto of_requests = [&](const Quota& quota) { return judge(rule, quota, false); };
      const auto of_bytes = [&](const Quota& quota) { return judge(rule, quota, true); };
      return std::any_of(rule.requests.begin(), rule.requests.end(), of_requests) ||
             std::any_of(rule.bytes.begin(), rule.bytes.end(), of_bytes);
    });
  }

  uint64_t SumOf(const LimitRule& rule, const Call& call, bool bytes, Duration length) const {
    uint64_t sum = 0;
    for (auto one = accepted_.rbegin(); one != accepted_.rend() && call.at - one->at < length;
         ++one) {
      const bool together = (rule.user.empty() || rule.user == one->user) &&
                            (rule.per != LimitPer::kUser || one->user == call.user) &&
                            (rule.per != LimitPer::kAddress || one->address == call.address);
      if (together) sum += bytes ? one->bytes : 1;
    }
    return sum;
  }

  const LimitRules rules_;
  std::deque<Call> accepted_;
};

TEST(RateLimitsPropertyTest, NeverMoreThanTheLimitAndNeverLessForNothing) {
  constexpr std::string_view kRules =
      "limits:\n"
      "  - {per: user, requests: [10/s, 150/min], bytes: 40KiB/s}\n"
      "  - {per: address, requests: 60/2s}\n"
      "  - {user: u1, requests: 5/s}\n"
      "  - {per: all, requests: 90/s, bytes: 2MiB/10s}\n";
  int refused = 0;
  int accepted = 0;
  for (int seed = 1; seed <= Scaled(3); ++seed) {
    Random random(seed);
    RateLimits limits;
    SetRulesOf(limits, kRules);
    PlainModel model(*ParseLimits(kRules));
    Instant now = kStart;
    for (int i = 0; i < 3000; ++i) {
      // Bursts, steady traffic and pauses.
      if (!random.OneIn(4))
        now += Duration(random.Below(random.OneIn(50) ? 5'000'000'000 : 30'000'000));
      const PlainModel::Call call{.user = fmt::format("u{}", random.Below(8)),
                                  .address = fmt::format("10.0.0.{}", random.Below(3)),
                                  .bytes = random.Below(8 << 10),
                                  .at = now};
      const CallSource source{
          .user = call.user, .address = call.address, .method = "/etcdserverpb.KV/Put"};
      Duration wait{};
      if (limits.Take(source, call.bytes, now, &wait).ok()) {
        ++accepted;
        model.Accept(call);
        ASSERT_FALSE(model.IsTooMuch(call)) << "seed " << seed << " call " << i;
        continue;
      }
      ++refused;
      ASSERT_TRUE(model.MayBeRefused(call)) << "seed " << seed << " call " << i;
      if (!random.OneIn(10)) continue;
      // If nobody else comes meanwhile, it passes after that time and not before.
      ASSERT_FALSE(limits.Take(source, call.bytes, now + wait - Duration(1)).ok());
      now += wait;
      ASSERT_TRUE(limits.Take(source, call.bytes, now).ok()) << "seed " << seed << " call " << i;
      model.Accept({call.user, call.address, call.bytes, now});
    }
  }
  EXPECT_GT(refused, accepted / 10);
  EXPECT_GT(accepted, refused / 10);
}

}  // namespace
}  // namespace conclave::server
