#include "server/config/validate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/config/command_line.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

ParseOutcome OutcomeOf(const std::vector<std::string>& arguments) {
  const absl::StatusOr<ParseOutcome> outcome = ParseCommandLine(arguments, {}, nullptr);
  EXPECT_TRUE(outcome.ok()) << outcome.status();
  return outcome.ok() ? *outcome : ParseOutcome();
}

TEST(CheckAuthTest, FlagsSetWhatTheySay) {
  const ParseOutcome outcome = OutcomeOf(
      {"--auth-token=jwt,sign-method=RS256,priv-key=/k", "--auth-token-ttl=60", "--bcrypt-cost=31",
       "--rate-limits-file=/l", "--audit-log=journal", "--audit-log-values"});
  EXPECT_THAT(outcome.warnings, IsEmpty());
  EXPECT_EQ(outcome.config.auth_token, "jwt,sign-method=RS256,priv-key=/k");
  EXPECT_EQ(outcome.config.auth_token_ttl, 60);
  EXPECT_EQ(outcome.config.bcrypt_cost, 31);
  EXPECT_EQ(outcome.config.rate_limits_file, "/l");
  EXPECT_EQ(outcome.config.audit_log, "journal");
  EXPECT_TRUE(outcome.config.audit_log_values);
  EXPECT_EQ(OutcomeOf({"--auth-token="}).config.auth_token, "");
}

TEST(CheckAuthTest, DefaultsAreThoseOfEtcd) {
  const ParseOutcome outcome = OutcomeOf({"--auth-token-ttl=0"});
  EXPECT_THAT(outcome.warnings, IsEmpty());
  EXPECT_EQ(outcome.config.auth_token, "simple");
  EXPECT_EQ(outcome.config.auth_token_ttl, 300);
  EXPECT_EQ(outcome.config.bcrypt_cost, 10);
}

TEST(CheckAuthTest, ACostThatBcryptDoesNotHaveIsTheDefault) {
  for (const char* cost : {"-1", "0", "3", "32"}) {
    const ParseOutcome outcome = OutcomeOf({std::string("--bcrypt-cost=") + cost});
    EXPECT_EQ(outcome.config.bcrypt_cost, 10);
    EXPECT_THAT(outcome.warnings,
                ElementsAre(HasSubstr(std::string("expected 4 to 31, not ") + cost)));
  }
  EXPECT_EQ(OutcomeOf({"--bcrypt-cost=4"}).config.bcrypt_cost, 4);
}

TEST(CheckAuthTest, NoWebSiteIsLetInUnlessNamed) {
  const ParseOutcome usual = OutcomeOf({});
  EXPECT_THAT(usual.config.cors, IsEmpty());
  EXPECT_THAT(usual.config.host_whitelist, ElementsAre("*"));
  EXPECT_TRUE(usual.config.enable_grpc_gateway);
  const ParseOutcome named = OutcomeOf(
      {"--cors=http://a,https://b", "--host-whitelist=db.example", "--enable-grpc-gateway=false"});
  EXPECT_THAT(named.warnings, IsEmpty());
  EXPECT_THAT(named.config.cors, ElementsAre("http://a", "https://b"));
  EXPECT_THAT(named.config.host_whitelist, ElementsAre("db.example"));
  EXPECT_FALSE(named.config.enable_grpc_gateway);
  EXPECT_THAT(OutcomeOf({"--cors=*"}).warnings, ElementsAre(HasSubstr("any web site can write")));
}

TEST(CheckAuthTest, WarnsIfConfigCertAuthHasNoEffect) {
  EXPECT_THAT(OutcomeOf({"--config-cert-auth"}).warnings,
              ElementsAre(HasSubstr("ignored without --certs-dir")));
  EXPECT_THAT(OutcomeOf({"--config-cert-auth", "--enable-grpc-gateway=false"}).warnings,
              ElementsAre(HasSubstr("the JSON gateway is off")));
}

TEST(CheckAuthTest, ValuesWithoutAnAuditLogAreWarnedOf) {
  EXPECT_THAT(OutcomeOf({"--audit-log-values"}).warnings,
              ElementsAre(HasSubstr("--audit-log is not set")));
}

}  // namespace
}  // namespace conclave::server
