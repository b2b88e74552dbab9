#include "server/limits/limit_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "fmt/format.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using ::testing::StartsWith;

constexpr std::string_view kExample =
    "# a comment\n"
    "limits:\n"
    "  - per: user\n"
    "    methods: [KV/Put, etcdserverpb.KV/Txn]\n"
    "    requests: [100/s, 2000/min]\n"
    "    bytes: 1MiB/s\n"
    "  - user: J\u00f6rg\n"
    "    requests: 20/s\n";

void ExpectExample(const std::string& text) {
  const absl::StatusOr<LimitRules> rules = ParseLimits(text);
  ASSERT_TRUE(rules.ok()) << rules.status();
  ASSERT_THAT(rules->rules, SizeIs(2));
  const LimitRule& first = rules->rules[0];
  EXPECT_EQ(first.per, LimitPer::kUser);
  EXPECT_THAT(first.methods, ElementsAre("/etcdserverpb.KV/Put", "/etcdserverpb.KV/Txn"));
  EXPECT_THAT(first.requests, ElementsAre(Quota{100, Seconds(1)}, Quota{2000, Seconds(60)}));
  EXPECT_THAT(first.bytes, ElementsAre(Quota{1 << 20, Seconds(1)}));
  EXPECT_EQ(rules->rules[1].per, LimitPer::kAll);
  EXPECT_EQ(rules->rules[1].user, "J\u00f6rg");
}

std::string InUtf16(std::string_view text, bool big_endian) {
  std::string units;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<uint8_t>(text[i]);
    // Of the characters beyond ASCII, the tests have only those of two bytes.
    const int unit = byte < 0x80 ? byte : (byte & 0x1f) << 6 | (text[++i] & 0x3f);
    const char high = static_cast<char>(unit >> 8);
    const char low = static_cast<char>(unit & 0xff);
    units += big_endian ? high : low;
    units += big_endian ? low : high;
  }
  return units;
}

std::string WithLineEnds(std::string_view text, std::string_view end) {
  std::string changed;
  for (const char c : text) changed += c == '\n' ? end : std::string_view(&c, 1);
  return changed;
}

TEST(LimitRulesTest, AFileInAnyOrdinaryEncodingWorks) {
  ExpectExample(std::string(kExample));
  ExpectExample("\ufeff" + std::string(kExample));
  ExpectExample(InUtf16(kExample, false));
  ExpectExample(InUtf16(kExample, true));
  ExpectExample("\xff\xfe" + InUtf16(kExample, false));
  ExpectExample("\xfe\xff" + InUtf16(kExample, true));
  ExpectExample(WithLineEnds(kExample, "\r\n"));
  ExpectExample(WithLineEnds(kExample, "\r"));
}

TEST(LimitRulesTest, JsonWorksWhateverIndentsIt) {
  for (const char* indent : {"  ", "\t", ""}) {
    ExpectExample(fmt::format(
        "{{\n{0}\"limits\": [\n{0}{0}{{\"per\": \"user\", \"methods\": [\"KV/Put\", \"KV/Txn\"],\n"
        "{0}{0}\"requests\": [\"100/s\", \"2000/min\"], \"bytes\": [\"1MiB/s\"]}},\n"
        "{0}{0}{{\"user\": \"J\u00f6rg\", \"requests\": \"20/s\"}}\n{0}]\n}}\n",
        indent));
  }
}

TEST(LimitRulesTest, AServiceIsThoseOfItsMethodsThatMayBeLimited) {
  const absl::StatusOr<LimitRules> rules =
      ParseLimits("limits: [{per: all, requests: 1/s, methods: Maintenance/*}]");
  ASSERT_TRUE(rules.ok()) << rules.status();
  EXPECT_THAT(
      rules->rules[0].methods,
      ElementsAre("/etcdserverpb.Maintenance/Defragment", "/etcdserverpb.Maintenance/Downgrade",
                  "/etcdserverpb.Maintenance/Hash", "/etcdserverpb.Maintenance/HashKV",
                  "/etcdserverpb.Maintenance/MoveLeader", "/etcdserverpb.Maintenance/Snapshot"));
}

TEST(LimitRulesTest, QuotasAreWrittenInManyWays) {
  const absl::StatusOr<LimitRules> rules = ParseLimits(
      "limits: [{per: all, requests: '1/sec, 2 / minute,3/h,4/day', "
      "bytes: [2048/s, 2 kB/2 s, 3MB/min, 1GiB/10min]}]");
  ASSERT_TRUE(rules.ok()) << rules.status();
  EXPECT_THAT(rules->rules[0].requests,
              ElementsAre(Quota{1, Seconds(1)}, Quota{2, Seconds(60)}, Quota{3, Seconds(3600)},
                          Quota{4, Seconds(86'400)}));
  EXPECT_THAT(rules->rules[0].bytes,
              ElementsAre(Quota{2048, Seconds(1)}, Quota{2000, Seconds(2)},
                          Quota{3'000'000, Seconds(60)}, Quota{1 << 30, Seconds(600)}));
}

TEST(LimitRulesTest, ReadsExemptUsersAndRoles) {
  const absl::StatusOr<LimitRules> rules =
      ParseLimits("exempt:\n  users: [backup, deploy]\n  roles: root\nlimits: []\n");
  ASSERT_TRUE(rules.ok()) << rules.status();
  EXPECT_THAT(rules->exempt.users, ElementsAre("backup", "deploy"));
  EXPECT_THAT(rules->exempt.roles, ElementsAre("root"));
}

TEST(LimitRulesTest, NoRulesMustBeMeant) {
  const absl::StatusOr<LimitRules> rules = ParseLimits("limits: []");
  ASSERT_TRUE(rules.ok()) << rules.status();
  EXPECT_THAT(rules->rules, SizeIs(0));
  for (const char* text : {"", "# nothing\n", "limits:\n", "- per: user\n", "limit: []"}) {
    EXPECT_THAT(std::string(ParseLimits(text).status().message()),
                ::testing::AllOf(StartsWith("line 1: "), HasSubstr("expected"), HasSubstr("[]")))
        << text;
  }
}

TEST(LimitRulesTest, ErrorsNameTheLineAndTheCause) {
  struct Case {
    std::string text;
    std::string expected;
  };
  const auto rule = [](std::string_view lines) {
    return fmt::format("limits:\n  - per: user\n    {}\n", lines);
  };
  for (const Case& one : {
           Case{rule("requests: 100"), "line 3: requests: \"100\": expected a whole number and"},
           {rule("requests: 0/s"), "expected a number from 1 to 1000000000"},
           {rule("requests: 99999999999999999999/s"), "expected a number from 1 to 1000000000"},
           {rule("requests: -5/s"), "expected a whole number"},
           {rule("requests: 1.5/s"), "expected a whole number"},
           {rule("requests: 5/0s"), "expected a time from 1 s to 1 day"},
           {rule("requests: 5/99999999999999999999d"), "expected a time from 1 s to 1 day"},
           {rule("requests: 5/week"), "expected a whole number and a time"},
           {rule("requests: []"), "the list is empty"},
           {rule("requests: [[1/s]]"), "expected a string"},
           {rule("requests: 1/s,,2/s"), "before and after each comma"},
           {rule("requests: [1/s,1/s,1/s,1/s,1/s,1/s,1/s,1/s,1/s]"), "there are 9: expected 8"},
           {rule("bytes: 1/s"), "expected a size from 1 KiB to 1024 GiB"},
           {rule("bytes: 99999999999GiB/s"), "expected a size from 1 KiB"},
           {rule("bytes: 1 TB/s"), "expected a size (B, kB"},
           {rule("request: 1/s"), "line 3: request: unknown setting: expected per, user"},
           {rule("per: user"), "line 3: per: expected to be set once"},
           {rule("methods: KV"), "line 2: the rule has no limit"},
           {rule("methods: Lease/LeaseKeepAlive"),
            "\"Lease/LeaseKeepAlive\": it is never limited: rejecting keepalives would expire"},
           {rule("methods: [KV, Cluster]"), "\"Cluster\": it is never limited"},
           {rule("methods: grpc.health.v1.Health"), "it is never limited: a rejected health probe"},
           {rule("methods: Auth/AuthStatus"), "it is never limited: it is needed to diagnose"},
           {rule("methods: Maintenance/Alarm"), "it is never limited: it is needed to diagnose"},
           {rule("methods: KV/put"), "unknown method: KV has Range, RangeStream, Put"},
           {rule("methods: Kv"), "unknown service"},
           {rule("user: ''"), "line 3: user: expected a string"},
           {rule("user: \u201cbatch\u201d"), "has a curly quote (U+201C) around it"},
           {rule("address: 10.0.0.1:2379"), "expected an IP address without a port"},
           {rule("address: 10.0.0.1/8"), "has host bits set: expected 10.0.0.0/8"},
           {rule("address: 2001:db8::1/32"), "has host bits set: expected 2001:db8::/32"},
           {rule("address: 10.0.0.0/33"), "expected a number from 0 to 32"},
           {"limits:\n  - requests: 1/s\n", "line 2: the rule selects no clients"},
           {"limits:\n  - per: users\n", "line 2: per: expected user, certificate, address or all"},
           {"limits: []\nexempt: root\n", "line 2: exempt: expected users or roles"},
           {"limits: []\nexempt:\n  user: root\n", "line 3: exempt: expected users or roles"},
           {"limits: []\nexempt:\n  users: []\n", "line 3: users: the list is empty"},
           {"limits: []\nexcept: root\n", "line 2: unknown section"},
           {"limits: []\nlimits: []\n", "line 2: limits: expected to be set once"},
           {"limits:\n  - 100/s\n", "line 2: expected a rule as in"},
           {"limits:\n\t- per: user\n", "line 2 is indented with a tab: expected spaces"},
           {"limits:\n  - per: user\n    requests: [1/s\n", "expected YAML or JSON, but line "},
           {"limits:\n  - per: \"user\n    requests: 1/s\n", "line 2: a quote is opened"},
           {"limits:\n  - user: J\xf6rg\n", "line 2 has a character that is not in UTF-8"},
           {std::string("limits:\n\0", 9), "line 2 has a NUL byte"},
           {std::string(300 << 10, '#'), "the file is too large: expected 256 KiB at most"},
           {std::string(100'000, '['), "expected YAML or JSON, but line 1"},
       }) {
    const absl::Status status = ParseLimits(one.text).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << one.text.substr(0, 100);
    EXPECT_THAT(std::string(status.message()), HasSubstr(one.expected));
  }
}

TEST(LimitRulesTest, QuotasNeedNoRateLimitsAndMayBeNested) {
  const absl::StatusOr<LimitRules> rules = ParseLimits(
      "quotas:\r\n- {prefix: /a/, keys: 10, bytes: 2 MiB}\r\n- {prefix: /a/b, keys: 20}\r\n"
      "- {zookeeper: /a/b, bytes: 1024}\r\n");
  ASSERT_TRUE(rules.ok()) << rules.status();
  EXPECT_THAT(rules->quotas,
              ElementsAre(PrefixQuota{.name = "/a/", .keys = 10, .bytes = 2 << 20},
                          PrefixQuota{.name = "/a/b", .keys = 20},
                          PrefixQuota{.name = "/a/b", .is_zookeeper = true, .bytes = 1024}));
}

TEST(LimitRulesTest, AnInvalidQuotaNamesItsLineAndTheCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"{prefix: '', keys: 1}", "prefix: the prefix is empty; --quota-backend-bytes"},
      {"{prefix: , keys: 1}", "prefix: the prefix is empty"},
      {"{prefix: /a/, bytes: 1MB}", "\"/a/\" has a quota already"},
      {"{prefix: /b/*, keys: 1}", "prefix: \"/b/*\": wildcards are not supported"},
      {"{prefix: [/b, /c], keys: 1}", "prefix: expected a string"},
      {R"({prefix: "/b\e[2J", keys: 1})", "prefix: expected printable text"},
      {"{prefix: " + std::string(1025, 'b') + ", keys: 1}", "prefix: expected printable text"},
      {"{zookeeper: /b/, keys: 1}", "zookeeper: \"/b/\": expected a path such as"},
      {"{zookeeper: b, keys: 1}", "zookeeper: \"b\": expected a path such as"},
      {"{prefix: /b, zookeeper: /b, keys: 1}", "zookeeper: expected either prefix or zookeeper"},
      {"{keys: 1}", "the quota selects no keys"},
      {"{prefix: /b}", "the quota has no limit"},
      {"{prefix: /b, keys: 0}", "keys: expected a number from 1 to"},
      {"{prefix: /b, keys: -1}", "keys: expected a whole number"},
      {"{prefix: /b, bytes: 1MiB/s}", "bytes: expected a whole number and a unit"},
      {"{prefix: /b, bytes: 99999999999999999999GB}", "bytes: expected a size from 1 KiB to"},
      {"{prefix: /b, count: 5}", "count: unknown setting"},
      {"/b", "expected a quota as in"}};
  for (const auto& [quota, expected] : cases) {
    const absl::Status status =
        ParseLimits("quotas:\n- {prefix: /a/, keys: 1}\n- " + quota).status();
    EXPECT_THAT(std::string(status.message()), StartsWith("line 3: " + expected));
  }
}

TEST(LimitRulesTest, TheFirstProblemsAreToldAtOnce) {
  std::string text = "limits:\n";
  for (int i = 0; i < 7; ++i) text += "  - per: user\n    requests: x\n";
  EXPECT_THAT(
      std::string(ParseLimits(text).status().message()),
      ::testing::AllOf(StartsWith("line 3: requests: "), HasSubstr("; line 11: requests: "),
                       ::testing::Not(HasSubstr("line 13")), ::testing::EndsWith("; and 2 more")));
  std::string many = "limits:\n";
  for (int i = 0; i < 257; ++i) many += "- {per: user, requests: 1/s}\n";
  EXPECT_THAT(std::string(ParseLimits(many).status().message()),
              HasSubstr("there are 257 rules: expected 256 at most"));
}

}  // namespace
}  // namespace conclave::server
