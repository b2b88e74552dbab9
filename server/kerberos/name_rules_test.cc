#include "server/kerberos/name_rules.h"

#include <gtest/gtest.h>

#include <string>

namespace conclave::server::kerberos {
namespace {

std::string Shortened(const std::string& principal, const std::string& rules = "DEFAULT",
                      NameRules::Removed removed = {.host = true, .realm = true}) {
  const absl::StatusOr<NameRules> parsed = NameRules::Parse(rules, removed);
  return parsed.ok() ? parsed->Shorten(principal, "HOME") : parsed.status().ToString();
}

TEST(NameRules, RemovesTheHostAndTheRealmOnlyOnRequest) {
  EXPECT_EQ(Shortened("kafka/a@HOME", "DEFAULT", {}), "kafka/a@HOME");
  EXPECT_EQ(Shortened("kafka/a@HOME", "DEFAULT", {.host = true}), "kafka@HOME");
  EXPECT_EQ(Shortened("kafka/a@HOME", "DEFAULT", {.realm = true}), "kafka/a");
  EXPECT_EQ(Shortened("kafka/a@HOME"), "kafka");
  EXPECT_EQ(Shortened("ann@HOME", "DEFAULT", {.realm = true}), "ann");
}

TEST(NameRules, KeepsAPrincipalWithoutASimpleShortName) {
  for (const char* principal : {"admin@OTHER", "a/b/c@HOME", "a\\/b@HOME", "a\\@HOME@HOME"}) {
    EXPECT_EQ(Shortened(principal), principal);
  }
  for (const char* rules : {"", "RULE:[1:x$1@$0] DEFAULT", "RULE:[1:$1]s/.*// DEFAULT"}) {
    EXPECT_EQ(Shortened("ann@HOME", rules), "ann@HOME") << rules;
  }
}

TEST(NameRules, UsesTheFirstRuleThatMatchesTheWholeName) {
  const std::string rules = R"(RULE:[2:$1@$0](rs@.*)s/.*/hbase/
      RULE:[1:$1@$0](.*@OTHER)s/@.*//RULE:[2:$2.$1](.*\.swap)s/(.*)\.(.*)/$2\$$1/
      RULE:[1:$1](a.a.a)s/a/o/g RULE:[1:$1](p.p.)s/p/m/ DEFAULT)";
  EXPECT_EQ(Shortened("rs/a@OTHER", rules), "hbase");
  EXPECT_EQ(Shortened("rs/a@OTHER", rules, {}), "hbase/a@OTHER");
  EXPECT_EQ(Shortened("users/a@HOME", rules), "users");
  EXPECT_EQ(Shortened("ann@OTHER", rules), "ann");
  EXPECT_EQ(Shortened("ann@OTHER.ORG", rules), "ann@OTHER.ORG");
  EXPECT_EQ(Shortened("swap/a@HOME", rules), "swap$a");
  EXPECT_EQ(Shortened("abaca@HOME", rules), "oboco");
  EXPECT_EQ(Shortened("papa@HOME", rules), "mapa");
}

TEST(NameRules, RejectsAnInvalidRuleAndQuotesIt) {
  for (const std::string rule : {"default", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[2:$11]",
                                 "RULE:[1:$1](*)", "RULE:[1:$1]s/(/a/", "RULE:[1:$1]s/a/$1/"}) {
    const absl::Status status = NameRules::Parse("DEFAULT " + rule + " DEFAULT", {}).status();
    EXPECT_NE(status.ToString().find('"' + rule + '"'), std::string::npos) << status;
  }
}

}  // namespace
}  // namespace conclave::server::kerberos
