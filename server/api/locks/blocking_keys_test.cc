// The check "elections" of the diagnosis: the keys that it reports, the similar healthy layouts
// that it accepts, its permissions and its limits.
#include "server/api/locks/blocking_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "google/protobuf/text_format.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "server/api/test_api.h"
#include "server/diagnosis/election_check.h"

namespace conclave::server {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
using Reported = conclavepb::DiagnosisCheck;
using Coverage = diagnosis::Elections::Coverage;

constexpr char kDiagnosis[] = "/conclavepb.Diagnosis/Get";

struct Stored {
  std::string key;
  int64_t lease = 0;
  std::string value = {};
};

class Fixture {
 public:
  // Creates the keys in this order.
  explicit Fixture(const std::vector<Stored>& keys = {}) {
    for (const Stored& each : keys) Put(each);
  }

  void Put(const Stored& stored) {
    if (stored.lease != 0 && granted_.insert(stored.lease).second) api.Grant(stored.lease, 3600);
    api.Put(stored.key, stored.value, stored.lease);
  }
  static Reported CheckIn(const conclavepb::DiagnosisResponse& response) {
    return *std::ranges::find(response.checks(), "elections", &Reported::name);
  }
  Reported Diagnose(const std::string& user = "root") {
    return CheckIn(api.Ask<conclavepb::DiagnosisResponse>(kDiagnosis,
                                                          conclavepb::DiagnosisRequest(), 0,
                                                          {{FakeCall::kCertificate, user}})
                       .value());
  }
  diagnosis::Elections Scan(const ElectionScanLimits& limits, bool has_tree = false) {
    return ScanElections(*api.member(0).node().store().ViewAll().engine, has_tree, limits);
  }
  template <typename Request>
  void Auth(const std::string& method, const std::string& text) {
    Request request;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    EXPECT_EQ(api.StatusOf("/etcdserverpb.Auth/" + method, request), absl::OkStatus());
  }

  TestApi api;

 private:
  std::set<int64_t> granted_;
};

// Returns the texts and remedies of all findings, or "" if the check has passed or was skipped.
std::string FindingsFor(const std::vector<Stored>& keys) {
  const Reported check = Fixture(keys).Diagnose();
  std::string text;
  for (const auto& finding : check.findings()) text += finding.text() + " " + finding.remedy();
  EXPECT_EQ(std::max(check.result(), Reported::OK),
            text.empty() ? Reported::OK : Reported::WARNING);
  return text;
}

auto Blocks(const std::string& key, const std::string& name) {
  return StartsWith(fmt::format(R"(The key "{}" blocks the election or lock "{}".)", key, name));
}

auto WillBlock(const std::string& key, const std::string& name) {
  return StartsWith(fmt::format(
      R"(The key "{}" will block later candidates of the election or lock "{}".)", key, name));
}

TEST(BlockingKeysTest, ReportsTheOldestKeyAheadOfAllCandidates) {
  const Reported check = Fixture({{"jobs/z"}, {"jobs/b"}, {"jobs/a1", 0xa1}}).Diagnose();
  ASSERT_EQ(check.findings_size(), 1);
  EXPECT_EQ(
      check.findings(0).text(),
      R"(The key "jobs/z" blocks the election or lock "jobs". It is not a candidate, and has )"
      "no lease, so it never expires. The prefix has 1 more such key.");
  EXPECT_THAT(check.findings(0).remedy(), HasSubstr("`conclavectl del --namespace= -- 'jobs/z'`"));
  EXPECT_EQ(check.findings(0).health(), Reported::HEALTHY);
}

TEST(BlockingKeysTest, AcceptsHealthyQueues) {
  EXPECT_EQ(Fixture().Diagnose().result(), Reported::SKIPPED);
  EXPECT_EQ(Fixture({{"jobs/a1", 0xa1}, {"jobs/a2", 0xa2}}).Diagnose().result(), Reported::OK);
  EXPECT_EQ(FindingsFor({{"jobs"}, {"jobs.state/x"}, {"jobs0"}, {"jobs/a1", 0xa1}}), "");
  // Go's concurrency package keeps a trailing slash of the name.
  EXPECT_EQ(FindingsFor({{"/lock/readme"}, {"/lock//a1", 0xa1}}), "");
  EXPECT_EQ(FindingsFor({{"q/161", 161}, {"q/00000000000000a2", 0xa2}, {"q/a3", 0xa3}}), "");
}

TEST(BlockingKeysTest, RecognizesNegativeLeaseIds) {
  EXPECT_THAT(FindingsFor({{"q/x"}, {"q/-a", -10}}), Blocks("q/x", "q"));
  EXPECT_THAT(FindingsFor({{"q/x"}, {"q/fffffffffffffff6", -10}}), Blocks("q/x", "q"));
  EXPECT_EQ(FindingsFor({{"q/-a", -10}, {"q/fffffffffffffff5", -11}, {"q/a1", 0xa1}}), "");
}

TEST(BlockingKeysTest, ReportsAKeyBehindTheHolderUnlessItEndsWithACandidate) {
  EXPECT_THAT(FindingsFor({{"q/a1", 0xa1}, {"q/x"}}), WillBlock("q/x", "q"));
  EXPECT_THAT(FindingsFor({{"q/a1", 0xa1}, {"q/x", 0xb1}}), WillBlock("q/x", "q"));
  EXPECT_EQ(FindingsFor({{"q/a1", 0xa1}, {"q/x", 0xa1}, {"q/a2", 0xa2}}), "");
  // This candidate will wait for its own key.
  EXPECT_THAT(FindingsFor({{"q/a1", 0xa1}, {"q/x", 0xa2}, {"q/a2", 0xa2}}), WillBlock("q/x", "q"));
}

TEST(BlockingKeysTest, ReportsALeasedKeyAheadOfAllCandidates) {
  const std::string text = FindingsFor({{"q/x", 0xb1}, {"q/a1", 0xa1}});
  EXPECT_THAT(text, Blocks("q/x", "q"));
  EXPECT_THAT(text, HasSubstr("stays until lease 00000000000000b1 ends"));
  EXPECT_THAT(FindingsFor({{"q/x", 0xa1}, {"q/a1", 0xa1}}), Blocks("q/x", "q"));
}

TEST(BlockingKeysTest, AcceptsTheKeysOfTheRecipesOnlyWithALease) {
  EXPECT_EQ(FindingsFor({{"q/hold-at-least", 0xb1}, {"q/a1", 0xa1}}), "");
  EXPECT_THAT(FindingsFor({{"q/hold-at-least"}, {"q/a1", 0xa1}}), Blocks("q/hold-at-least", "q"));
  EXPECT_THAT(FindingsFor({{"q/hold-at-least", 0xb1}, {"q/x"}}), WillBlock("q/x", "q"));
  EXPECT_EQ(FindingsFor({{"q/a0/step-down", 0xb1}, {"q/a1", 0xa1}, {"q/a1/step-down", 0xb2}}), "");
  EXPECT_THAT(FindingsFor({{"q/a0/step-down"}, {"q/a1", 0xa1}}), Blocks("q/a0/step-down", "q"));
  EXPECT_THAT(FindingsFor({{"q/a0"}, {"q/a1", 0xa1}}), Blocks("q/a0", "q"));
  EXPECT_EQ(FindingsFor({{"q/a1", 0xa1, "2"}, {"q.semaphore.a1", 0xa1, "2"}, {"q/a2", 0xa2, "2"}}),
            "");
}

TEST(BlockingKeysTest, FollowsTheRulesOfAReadWriteLock) {
  const Stored reader{"db/read/a1", 0xa1, "rwmutex"};
  const Stored writer{"db/write/a2", 0xa2, "rwmutex"};
  EXPECT_EQ(FindingsFor({reader, writer, {"db/read/a3", 0xa3}}), "");
  EXPECT_THAT(FindingsFor({{"db/x"}, writer}), Blocks("db/x", "db"));
  EXPECT_THAT(FindingsFor({{"db/x"}, reader}), WillBlock("db/x", "db"));
  EXPECT_THAT(FindingsFor({{"db/x"}, {"db/write/x"}, reader}), Blocks("db/write/x", "db"));
  // This is an ordinary lock with the name db/write.
  EXPECT_EQ(FindingsFor({{"db/x"}, {"db/write/a2", 0xa2, "host"}}), "");
}

TEST(BlockingKeysTest, ReportsANestedNameOnlyWhileItBlocks) {
  const Stored outer{"jobs/a1", 0xa1};
  const Stored inner{"jobs/hourly/a2", 0xa2};
  const std::string text = FindingsFor({inner, outer});
  EXPECT_THAT(text, Blocks("jobs/hourly/a2", "jobs"));
  EXPECT_THAT(text, HasSubstr(R"(It belongs to "jobs/hourly")"));
  EXPECT_THAT(text, Not(HasSubstr("conclavectl del")));
  EXPECT_EQ(FindingsFor({outer, inner, {"jobs/hourly.semaphore.a2", 0xa2}}), "");
  EXPECT_EQ(FindingsFor({{"jobs/readme"}, inner, {"jobs/daily/a3", 0xa3}}), "");
}

TEST(BlockingKeysTest, NamesCompleteKeysInANamespace) {
  EXPECT_THAT(FindingsFor({{"prod/q/x"}, {"prod/q/a1", 0xa1}}), Blocks("prod/q/x", "prod/q"));
  EXPECT_EQ(FindingsFor({{"q/x"}, {"test/q/x"}, {"prod/x"}, {"prod/q/a1", 0xa1}}), "");
}

TEST(BlockingKeysTest, AcceptsLeasedKeysThatAreNotCandidates) {
  EXPECT_EQ(FindingsFor({{"web/config"}, {"web/host-a", 0xa1}, {"web/162", 162}, {"web/a1", 0xa3}}),
            "");
  EXPECT_EQ(FindingsFor({{"/registry/pods/default/a1"},
                         {"/registry/events/default/web.17a1", 0xa1},
                         {"/registry/masterleases/10.0.0.1", 0xa2},
                         {"/a3", 0xa3}}),
            "");
  EXPECT_EQ(FindingsFor({{"prod/config.seen/app@a/b/x"}, {"prod/config.seen/app@a/a1", 0xa1}}), "");
}

TEST(BlockingKeysTest, AcceptsTheClusterOnlyAsARolloutController) {
  EXPECT_EQ(
      FindingsFor({{"config.conductor/app/cluster", 0xb1}, {"config.conductor/app/a1", 0xa1}}), "");
  EXPECT_THAT(FindingsFor({{"app/cluster", 0xb1}, {"app/a1", 0xa1}}), Blocks("app/cluster", "app"));
}

TEST(BlockingKeysTest, SkipsTheZooKeeperTreeIfItIsEnabled) {
  Fixture store({{"zk.session/x"}, {"zk.session/a1", 0xa1}});
  EXPECT_EQ(store.Scan({}, /*has_tree=*/true).count, 0);
  EXPECT_EQ(store.Scan({}, /*has_tree=*/false).blocked.size(), 1u);
}

TEST(BlockingKeysTest, EscapesKeysAndGivesNoCommandForATruncatedOne) {
  const std::string text = FindingsFor({{"\xff/\x1b[2J`'\"\\ \n"}, {"\xff/a1", 0xa1}});
  const std::string escaped = R"(\xff/\x1b[2J\x60\x27\x22\x5c\x20\x0a)";
  EXPECT_THAT(text, Blocks(escaped, R"(\xff)"));
  EXPECT_THAT(text, HasSubstr("'del -- \"" + escaped + "\"' | conclavectl txn"));
  const std::string long_text = FindingsFor({{"q/" + std::string(9000, 'x')}, {"q/a1", 0xa1}});
  EXPECT_LT(long_text.size(), 2000u);
  EXPECT_THAT(long_text, Not(HasSubstr("conclavectl")));
}

TEST(BlockingKeysTest, NamesKeysOnlyToUsersWhoMayReadThePrefix) {
  Fixture store({{"a/x"}, {"a/a1", 0xa1}, {"b/x"}, {"b/a1", 0xa1}});
  for (const char* name : {"root", "ada"}) {
    store.Auth<etcdserverpb::AuthRoleAddRequest>("RoleAdd", fmt::format("name: '{}'", name));
    store.Auth<etcdserverpb::AuthUserAddRequest>(
        "UserAdd", fmt::format("name: '{}' options {{ no_password: true }}", name));
    store.Auth<etcdserverpb::AuthUserGrantRoleRequest>(
        "UserGrantRole", fmt::format("user: '{0}' role: '{0}'", name));
  }
  for (const char* range : {"key: 'a/x'", "key: 'b/' range_end: 'b0'"}) {
    store.Auth<etcdserverpb::AuthRoleGrantPermissionRequest>(
        "RoleGrantPermission", fmt::format("name: 'ada' perm {{ permType: READ {} }}", range));
  }
  store.Auth<etcdserverpb::AuthEnableRequest>("AuthEnable", "");
  EXPECT_THAT(store.Diagnose("root").findings(0).text(), Blocks("a/x", "a"));
  const Reported check = store.Diagnose("ada");
  ASSERT_EQ(check.findings_size(), 2);
  EXPECT_THAT(check.findings(0).text(), Blocks("b/x", "b"));
  EXPECT_EQ(check.findings(1).text(),
            "Unrelated keys block or will block 1 more election or lock.");
}

TEST(BlockingKeysTest, NamesTwentyQueuesAndBeginsWithThoseThatAreBlockedNow) {
  Fixture store({{"z/x"}, {"z/a1", 0xa1}});
  for (int i = 0; i < 21; ++i) {
    store.Put({fmt::format("q{}/a1", i), 0xa1});
    store.Put({fmt::format("q{}/x", i)});
  }
  const Reported check = store.Diagnose();
  ASSERT_EQ(check.findings_size(), 21);
  EXPECT_THAT(check.findings(0).text(), Blocks("z/x", "z"));
  EXPECT_THAT(check.findings(20).text(), EndsWith(" 2 more elections or locks."));
}

TEST(BlockingKeysTest, ReadsOnlyLeasedKeysAndQueues) {
  Fixture store({{"q/x"}, {"q/a1", 0xa1}});
  store.api.PutMany(1000, 1);
  const diagnosis::Elections found = store.Scan({.leased_keys = 1, .names = 1, .queue_keys = 3});
  EXPECT_EQ(found.coverage, Coverage::kComplete);
  EXPECT_EQ(found.blocked.size(), 1u);
}

TEST(BlockingKeysTest, ReadsLargeLeasesLast) {
  Fixture store({{"q/x"}, {"q/a1", 0xa1}, {"z/x"}, {"z/1", 1}});
  for (int i = 0; i < 100; ++i) store.Put({fmt::format("events/e{}", i), 1});
  EXPECT_EQ(store.Scan({}).blocked.size(), 2u);
  const diagnosis::Elections found = store.Scan({.leased_keys = 50});
  EXPECT_EQ(found.coverage, Coverage::kPartial);
  ASSERT_EQ(found.blocked.size(), 1u);
  EXPECT_EQ(found.blocked[0].name, "q");
}

TEST(BlockingKeysTest, StopsAtItsLimits) {
  Fixture store({{"a/0"}, {"a/1"}, {"a/2"}, {"a/a1", 0xa1}, {"b/x"}, {"b/a1", 0xa1}});
  for (const ElectionScanLimits& limits : {ElectionScanLimits{.names = 1}, {.queue_keys = 2}}) {
    const diagnosis::Elections found = store.Scan(limits);
    EXPECT_EQ(found.coverage, Coverage::kPartial);
    ASSERT_EQ(found.blocked.size(), 1u);
    EXPECT_LT(found.blocked[0].other_keys, 3);
  }
  // The holder is among the keys that were not read.
  Fixture held({{"q/a1", 0xa1}, {"q/0"}, {"q/1"}, {"q/2"}});
  const diagnosis::Elections found = held.Scan({.keys_per_queue = 1});
  ASSERT_EQ(found.blocked.size(), 1u);
  EXPECT_FALSE(found.blocked[0].blocks_now);
  EXPECT_EQ(found.blocked[0].other_keys, 1);
}

TEST(BlockingKeysTest, APartialSearchOfAHealthyStorePassesAndSaysSo) {
  Fixture store({{"q/a1", 0xa1}, {"q/a2", 0xa2}});
  for (int i = 0; i < 4; ++i)
    store.Put({fmt::format("q/{}{}", i, std::string(900'000, 'x')), 0xa2});
  const Reported check = store.Diagnose();
  EXPECT_EQ(check.result(), Reported::OK);
  EXPECT_THAT(check.summary(), HasSubstr("some keys were not checked"));
}

TEST(BlockingKeysTest, ReusesTheResultOfASlowScanForAWhile) {
  Fixture store({{"q/x"}, {"q/a1", 0xa1}});
  const std::shared_ptr<FakeCall> call = store.api.Start(0, kDiagnosis);
  store.api.cluster().Pause(Seconds(2));
  store.api.Run(Seconds(1));
  EXPECT_EQ(Fixture::CheckIn(call->TakeSent<conclavepb::DiagnosisResponse>().at(0)).result(),
            Reported::WARNING);
  store.Put({"r/x"});
  store.Put({"r/a1", 0xa1});
  EXPECT_EQ(store.Diagnose().findings_size(), 1);
  store.api.Run(Seconds(10));
  EXPECT_EQ(store.Diagnose().findings_size(), 2);
}

TEST(BlockingKeysTest, IsUnknownAfterTheTimeout) {
  Fixture store({{"q/x"}, {"q/a1", 0xa1}});
  const auto finder = std::make_shared<BlockingKeyFinder>();
  std::vector<health::Result> results;
  finder->Find(
      store.api.member(0).context(), store.api.Start(0, kDiagnosis), Duration::zero(),
      [&results](diagnosis::Elections found) {
        results.push_back(diagnosis::ElectionCheck({.elections = std::move(found)}).result);
      });
  store.api.Run(Seconds(1));
  EXPECT_EQ(results, std::vector{health::Result::kUnknown});
}

TEST(BlockingKeysTest, AnswersConcurrentCalls) {
  Fixture store({{"q/x"}, {"q/a1", 0xa1}});
  std::vector<std::shared_ptr<FakeCall>> calls;
  calls.reserve(500);
  // These are more calls than the member admits long reads.
  for (int i = 0; i < 500; ++i) calls.push_back(store.api.Start(0, kDiagnosis));
  store.api.Run(Seconds(2));
  for (const auto& call : calls) {
    ASSERT_EQ(Fixture::CheckIn(call->TakeSent<conclavepb::DiagnosisResponse>().at(0)).result(),
              Reported::WARNING);
  }
}

}  // namespace
}  // namespace conclave::server
