#include "server/backup/agent/s3_settings.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "server/backup/agent/s3_credentials.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {
namespace {

// These tests only compute addresses. They connect to nothing.
absl::StatusOr<S3Settings> SettingsFor(std::string_view location, const S3Flags& flags = {},
                                       std::map<std::string, std::string> variables = {}) {
  return FindS3Settings(location, flags, [&](const char* name) { return variables[name]; });
}

TEST(S3SettingsTest, ComputesTheBucketsUrl) {
  EXPECT_EQ(SettingsFor("b/x//y/")->bucket_url, "https://b.s3.us-east-1.amazonaws.com");
  EXPECT_EQ(SettingsFor("b/x//y/")->prefix, "x/y/");
  EXPECT_EQ(SettingsFor("b")->prefix, "");
  EXPECT_EQ(SettingsFor("a.b", {}, {{"AWS_REGION", "eu-west-1"}})->bucket_url,
            "https://s3.eu-west-1.amazonaws.com/a.b");
  EXPECT_EQ(SettingsFor("b", {}, {{"AWS_ENDPOINT_URL", "http://s3.test:9/"}})->bucket_url,
            "http://s3.test:9/b");
  EXPECT_EQ(SettingsFor("b", {.endpoint = "https://flag.test"}, {{"AWS_ENDPOINT_URL", "http://x"}})
                ->bucket_url,
            "https://flag.test/b");
}

TEST(S3SettingsTest, RejectsTextThatWouldChangeTheUrl) {
  for (const char* location : {"", "/x", "..", "a@b/x", "a?b", "b/../c"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(SettingsFor(location).status())) << location;
  }
  for (const char* endpoint : {"s3.test", "ftp://s3.test", "http://u:p@s3.test", "http://"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(SettingsFor("b", {.endpoint = endpoint}).status()));
  }
  EXPECT_TRUE(absl::IsInvalidArgument(SettingsFor("b", {.region = "a/b"}).status()));
}

TEST(S3SettingsTest, TakesCredentialsFromTheFlagThenTheVariablesThenTheirFile) {
  const auto folder = ScratchFolder::Create(::testing::TempDir());
  const std::string path = (*folder)->PathOf("credentials");
  std::ofstream(path) << "[default]\naws_access_key_id = a\naws_secret_access_key=b=\r\n"
                         "[other]\naws_access_key_id=c\naws_secret_access_key=d\n";
  std::map<std::string, std::string> variables = {{"AWS_SHARED_CREDENTIALS_FILE", path}};
  EXPECT_EQ(LoadS3Credentials(*SettingsFor("b", {}, variables))->secret, "b=");
  variables["AWS_PROFILE"] = "other";
  EXPECT_EQ(LoadS3Credentials(*SettingsFor("b", {}, variables))->secret, "d");
  variables["AWS_ACCESS_KEY_ID"] = "e";
  EXPECT_FALSE(LoadS3Credentials(*SettingsFor("b", {}, variables)).ok());
  variables["AWS_SECRET_ACCESS_KEY"] = "f";
  EXPECT_EQ(LoadS3Credentials(*SettingsFor("b", {}, variables))->secret, "f");
  EXPECT_EQ(LoadS3Credentials(*SettingsFor("b", {.credentials_file = path}, variables))->secret,
            "d");
  variables["AWS_SESSION_TOKEN"] = "two\r\nlines";
  EXPECT_FALSE(LoadS3Credentials(*SettingsFor("b", {}, variables)).ok());
}

TEST(S3SettingsTest, ReadsCredentialsFilesInAnyCaseEncodingAndLineEnding) {
  const auto folder = ScratchFolder::Create(::testing::TempDir());
  const std::string path = (*folder)->PathOf("credentials");
  const std::string keys = "aws_access_key_id=a\naws_secret_access_key=b#=\n";
  std::string utf16 = "\xff\xfe";
  for (const char c : "[default]\n" + keys) utf16 += {c, '\0'};
  for (const std::string& text : std::vector<std::string>{
           "[default] # production\n" + keys + "#aws_access_key_id=old\n",
           "\xef\xbb\xbf[ Default ]\n" + keys,
           "[DEFAULT]\naws_access_key_id=other\n[default]\n" + keys, "[profile default]\n" + keys,
           "[default]\rAWS_ACCESS_KEY_ID: a ; new\rAWS_SECRET_ACCESS_KEY = \"b#=\"", utf16}) {
    std::ofstream(path) << text;
    const auto credentials = LoadS3Credentials(*SettingsFor("b", {.credentials_file = path}));
    ASSERT_TRUE(credentials.ok()) << text;
    EXPECT_EQ(credentials->key_id + " " + credentials->secret, "a b#=") << text;
  }
}

TEST(S3SettingsTest, UsesAWebIdentityUnlessKeysOrAFileAreNamed) {
  std::map<std::string, std::string> variables = {{"AWS_WEB_IDENTITY_TOKEN_FILE", "token"}};
  EXPECT_FALSE(SettingsFor("b", {}, variables).ok());
  variables["AWS_ROLE_ARN"] = "role";
  EXPECT_EQ(SettingsFor("b", {.region = "eu-west-1"}, variables)->web_identity->sts_url,
            "https://sts.eu-west-1.amazonaws.com");
  EXPECT_FALSE(SettingsFor("b", {.credentials_file = "file"}, variables)->web_identity);
  for (const char* name : {"AWS_ACCESS_KEY_ID", "AWS_SHARED_CREDENTIALS_FILE"}) {
    variables[name] = "set";
    EXPECT_FALSE(SettingsFor("b", {}, variables)->web_identity);
    variables.erase(name);
  }
}

TEST(S3ErrorTest, ClassifiesCodesAsAmazonsSdksDo) {
  const auto error = [](long status, const char* code) {
    return ResponseError({status, fmt::format("<Error><Code>{}</Code></Error>", code)});
  };
  for (const char* code :
       {"RequestThrottled", "RequestLimitExceeded", "BadDigest", "RequestTimeTooSkewed",
        "InvalidIdentityToken", "ExpiredTokenException"}) {
    EXPECT_TRUE(absl::IsUnavailable(error(400, code))) << code;
  }
  EXPECT_TRUE(absl::IsUnauthenticated(error(400, "TokenRefreshRequired")));
  EXPECT_TRUE(absl::IsFailedPrecondition(error(403, "AccessDenied")));
  EXPECT_TRUE(absl::IsFailedPrecondition(error(501, "NotImplemented")));
}

TEST(CredentialProviderTest, RenewsEarlyAndOutlastsAnOutageOfTheTokenService) {
  const auto folder = ScratchFolder::Create(::testing::TempDir());
  S3Settings settings;
  settings.web_identity = {"http://sts.test", "role", "session", (*folder)->PathOf("token")};
  std::ofstream(settings.web_identity->token_file) << "jwt\n";
  absl::Time now = absl::UnixEpoch();
  int requests = 0;
  long status = 200;
  const HttpClient http = [&](const HttpRequest&) {
    return HttpResponse{
        status, fmt::format("<R><AssumeRoleWithWebIdentityResult><Credentials>"
                            "<AccessKeyId>key{}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
                            "<Expiration>{}</Expiration>"
                            "</Credentials></AssumeRoleWithWebIdentityResult></R>",
                            ++requests, absl::FormatTime(now + absl::Hours(1)))};
  };
  CredentialProvider provider(settings, http);
  const auto key_after = [&](int minutes) {
    now += absl::Minutes(minutes);
    return provider.Get(now).value_or(S3Credentials{.key_id = "none"}).key_id;
  };
  EXPECT_EQ(key_after(0), "key1");
  EXPECT_EQ(key_after(29), "key1");
  EXPECT_EQ(key_after(1), "key2");
  status = 503;
  EXPECT_EQ(key_after(59), "key2");
  EXPECT_EQ(key_after(0), "key2");
  EXPECT_EQ(requests, 3);
  EXPECT_EQ(key_after(1), "none");
  status = 200;
  EXPECT_EQ(key_after(0), "key5");
}

}  // namespace
}  // namespace conclave::backup
