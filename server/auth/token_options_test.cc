#include "server/auth/token_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/manual_executor.h"
#include "base/memory_file_system.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "server/auth/jwt_samples.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

class MakeTokensTest : public ::testing::Test {
 protected:
  MakeTokensTest() {
    Write("/private.pem", kP256Key);
    Write("/public.pem", kP256PublicKey);
    Write("/other.pem", kShortRsaKey);
    Write("/secret", kSecret);
    Write("/empty", "");
  }
  void Write(const std::string& path, std::string_view content) {
    EXPECT_TRUE(ReplaceFile(files_, path, content).ok());
  }
  absl::StatusOr<std::unique_ptr<Tokens>> Make(std::string_view auth_token) {
    warnings_.clear();
    return MakeTokens(auth_token, Seconds(10), files_, &clock_, warnings_);
  }
  std::unique_ptr<Tokens> MakeGood(std::string_view auth_token) {
    absl::StatusOr<std::unique_ptr<Tokens>> tokens = Make(auth_token);
    EXPECT_TRUE(tokens.ok()) << tokens.status();
    return tokens.ok() ? *std::move(tokens) : nullptr;
  }

  MemoryFileSystem files_;
  ManualExecutor clock_;
  std::vector<std::string> warnings_;
};

TEST_F(MakeTokensTest, SimpleTokensLiveAsLongAsTheirFlagSays) {
  const std::unique_ptr<Tokens> tokens = MakeGood("simple");
  EXPECT_TRUE(tokens->born_in_log());
  tokens->Add("t.1", "alice");
  clock_.Advance(Seconds(9));
  EXPECT_TRUE(tokens->Find("t.1").has_value());
  clock_.Advance(Seconds(10));
  EXPECT_FALSE(tokens->Find("t.1").has_value());
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(MakeTokensTest, AnEmptyValueMeansNoTokens) {
  const std::unique_ptr<Tokens> tokens = MakeGood("");
  EXPECT_FALSE(tokens->born_in_log());
  tokens->Add("t.1", "alice");
  EXPECT_FALSE(tokens->Find("t.1").has_value());
  EXPECT_EQ(tokens->Make({.user = "alice"}).status(), kv::ErrAuthFailed());
}

TEST_F(MakeTokensTest, SignedTokensAreTakenByWhoHasThePublicKey) {
  const std::unique_ptr<Tokens> issuer =
      MakeGood("jwt,sign-method=ES256,priv-key=/private.pem,pub-key=/public.pem,ttl=1h");
  const std::unique_ptr<Tokens> reader = MakeGood("jwt,pub-key=/public.pem,sign-method=ES256");
  EXPECT_FALSE(issuer->born_in_log());
  const absl::StatusOr<std::string> token = issuer->Make({.user = "alice", .revision = 7});
  ASSERT_TRUE(token.ok()) << token.status();
  clock_.Advance(Seconds(3599));
  EXPECT_TRUE(reader->Find(*token).has_value());
  clock_.Advance(Seconds(1));
  EXPECT_FALSE(reader->Find(*token).has_value());
  EXPECT_EQ(reader->Make({.user = "alice"}).status(),
            absl::UnknownError("auth: token signing attempted with verify-only key"));
}

// A line feed at its end belongs to a secret.
TEST_F(MakeTokensTest, ASecretIsTheWholeFile) {
  Write("/secret-line", std::string(kSecret) + "\n");
  const std::unique_ptr<Tokens> tokens = MakeGood("jwt,sign-method=HS256,priv-key=/secret");
  const std::unique_ptr<Tokens> other = MakeGood("jwt,sign-method=HS256,priv-key=/secret-line");
  const std::string token = *tokens->Make({.user = "alice", .revision = 7});
  EXPECT_TRUE(tokens->Find(token).has_value());
  EXPECT_FALSE(other->Find(token).has_value());
}

TEST_F(MakeTokensTest, AWeakKeyIsAcceptedWithAWarning) {
  MakeGood("jwt,sign-method=HS256,priv-key=/secret");
  EXPECT_THAT(warnings_, ElementsAre(AllOf(HasSubstr("weak key"), HasSubstr("only 23 bytes"))));
}

TEST_F(MakeTokensTest, UnknownOptionsAreWarnedOf) {
  MakeGood("jwt,sign-method=ES256,priv-key=/private.pem,colour=red");
  EXPECT_THAT(warnings_, ElementsAre("--auth-token: unknown option \"colour\" is ignored"));
  MakeGood("simple,ttl=5m");
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("\"ttl\" is ignored")));
}

TEST_F(MakeTokensTest, ErrorsAreEtcdsAndNameCauseAndFile) {
  const std::string options = "auth: invalid auth options: ";
  const struct {
    std::string value;
    std::string text;
    std::string has;
  } cases[] = {
      {"jtw", options, "unknown type \"jtw\""},
      {"jwt", options, "unsupported signing method \"\""},
      {"jwt,sign-method=none,priv-key=/private.pem", options,
       "unsupported signing method \"none\""},
      {"jwt,sign-method", options, "expected name=value after each comma, not \"sign-method\""},
      {"simple,", options, "name=value"},
      {"jwt,ttl=1h,ttl=2h", options, "expected ttl only once"},
      {"jwt,ttl=300", options, "ttl: bad duration \"300\""},
      {"jwt,ttl=-5m", options, "at least 1s"},
      {"jwt,sign-method=ES256", "auth: missing key data", "ES256 needs priv-key=FILE"},
      {"jwt,sign-method=HS256,priv-key=/empty", "auth: missing key data", "/empty is empty"},
      {"jwt,sign-method=ES256,priv-key=/absent", options, "priv-key /absent"},
      {"jwt,sign-method=ES256,pub-key=/absent", options, "pub-key /absent"},
      {"jwt,sign-method=ES256,priv-key=/secret", options, "priv-key /secret: expected a private"},
      {"jwt,sign-method=ES256,priv-key=/other.pem", options, "/other.pem: ES256 needs a key"},
  };
  for (const auto& c : cases) {
    const absl::Status status = Make(c.value).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << c.value;
    EXPECT_THAT(std::string(MessageOf(status)), AllOf(StartsWith("--auth-token: " + c.text),
                                                      HasSubstr(c.has), Not(HasSubstr("\n"))));
  }
}

}  // namespace
}  // namespace conclave::server
