#include "client/backup/s3_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "client/backup/workspace.h"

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

}  // namespace
}  // namespace conclave::backup
