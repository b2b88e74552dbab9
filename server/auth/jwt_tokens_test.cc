#include "server/auth/jwt_tokens.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "base/manual_executor.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/auth/jwt_samples.h"

namespace conclave::server {
namespace {

JwtKey GoodKey(std::string_view method, std::string_view private_key,
               std::string_view public_key = "") {
  absl::StatusOr<JwtKey> key =
      JwtKey::Make(method, {private_key.empty() ? "" : "private", std::string(private_key)},
                   {public_key.empty() ? "" : "public", std::string(public_key)});
  EXPECT_TRUE(key.ok()) << key.status();
  return *std::move(key);
}

std::string WithSignature(const JwtKey& key, std::string_view header, std::string_view claims) {
  const std::string text = fmt::format("{}.{}", absl::WebSafeBase64Escape(ToAbsl(header)),
                                       absl::WebSafeBase64Escape(ToAbsl(claims)));
  return fmt::format("{}.{}", text, absl::WebSafeBase64Escape(*key.Sign(text)));
}

class JwtTokensTest : public ::testing::Test {
 protected:
  // Of claims that a holder of the key has signed: "alice 7", or "" if the token is refused.
  std::string Found(std::string_view claims, std::string_view header = R"({"alg":"HS256"})") {
    return FoundOf(WithSignature(key_, header, claims));
  }
  std::string FoundOf(std::string_view token) {
    const std::optional<TokenHolder> holder = tokens_.Find(token);
    return holder.has_value() ? fmt::format("{} {}", holder->user, holder->revision) : "";
  }

  ManualExecutor clock_;  // which begins at 1,700,000,001 s of the world's time
  JwtKey key_ = GoodKey("HS256", kSecret);
  JwtTokens tokens_{key_, Seconds(300), &clock_};
};

TEST_F(JwtTokensTest, EveryMethodReadsTokensOfOthersAndItsOwn) {
  for (const JwtSample& sample : kJwtSamples) {
    JwtTokens tokens(GoodKey(sample.method, sample.private_key), Seconds(300), &clock_);
    const std::optional<TokenHolder> of_others = tokens.Find(sample.token);
    ASSERT_TRUE(of_others.has_value()) << sample.method;
    EXPECT_EQ(of_others->user, "alice");
    EXPECT_EQ(of_others->revision, 7u);
    const absl::StatusOr<std::string> made = tokens.Make({.user = "b\xc3\xa9", .revision = 9});
    ASSERT_TRUE(made.ok()) << made.status();
    const std::optional<TokenHolder> own = tokens.Find(*made);
    ASSERT_TRUE(own.has_value()) << sample.method;
    EXPECT_EQ(own->user, "b\xc3\xa9");
    EXPECT_EQ(own->revision, 9u);
  }
}

TEST_F(JwtTokensTest, OneChangedLetterAnywhereIsRefused) {
  for (const std::string_view method : {"HS256", "ES256", "EdDSA"}) {
    const auto* sample = std::find_if(std::begin(kJwtSamples), std::end(kJwtSamples),
                                      [&](const JwtSample& s) { return s.method == method; });
    JwtTokens tokens(GoodKey(method, sample->private_key), Seconds(300), &clock_);
    std::string token(sample->token);
    for (char& letter : token) {
      const char was = letter;
      for (const char other : {'A', 'B', '.', '=', ' ', '\0', static_cast<char>(was ^ 1)}) {
        if (other == was) continue;
        letter = other;
        EXPECT_FALSE(tokens.Find(token).has_value()) << token;
      }
      letter = was;
    }
    EXPECT_TRUE(tokens.Find(token).has_value());
    for (const char* more : {"=", "\n", ".", "A"}) {
      EXPECT_FALSE(tokens.Find(token + more).has_value());
    }
  }
}

TEST_F(JwtTokensTest, TheTokenDoesNotChooseHowItIsVerified) {
  const std::string claims = R"({"username":"root","revision":7})";
  JwtTokens tokens(GoodKey("RS256", "", kRsaPublicKey), Seconds(300), &clock_);
  const JwtKey public_key_as_secret = GoodKey("HS256", kRsaPublicKey);
  const JwtKey of_somebody_else = GoodKey("RS256", kShortRsaKey);
  const JwtKey own = GoodKey("RS256", kRsaKey);
  const std::string header = R"({"alg":"RS256"})";
  EXPECT_TRUE(tokens.Find(WithSignature(own, header, claims)).has_value());
  EXPECT_FALSE(tokens.Find(WithSignature(of_somebody_else, header, claims)).has_value());
  for (const char* method : {"HS256", "RS256"}) {
    const std::string named = fmt::format(R"({{"alg":"{}"}})", method);
    EXPECT_FALSE(tokens.Find(WithSignature(public_key_as_secret, named, claims)).has_value());
  }
  for (const char* other :
       {R"({"alg":"none"})", R"({"alg":"PS256"})", R"({"alg":"rs256"})", R"({"alg":["RS256"]})",
        R"({})", R"(["alg"])", "RS256", R"({"alg":"RS256","crit":["exp"]})"}) {
    std::string token = WithSignature(own, other, claims);
    EXPECT_FALSE(tokens.Find(token).has_value()) << other;
    token.resize(token.rfind('.') + 1);  // no signature at all
    EXPECT_FALSE(tokens.Find(token).has_value()) << other;
  }
}

TEST_F(JwtTokensTest, ClaimsAreTakenInEveryFormOfNumber) {
  EXPECT_EQ(Found(R"({"username":"alice","revision":7})"), "alice 7");
  EXPECT_EQ(Found(R"({"username":"alice","revision":7.0,"exp":1.8e9,"aud":["x"]})"), "alice 7");
  EXPECT_EQ(Found(R"({"username":"alice","revision":0.7e1,"exp":1800000000.5})"), "alice 7");
  EXPECT_EQ(Found(R"({"username":"alice","revision":0})"), "alice 0");
  EXPECT_EQ(Found(R"({"username":"alice","revision":18446744073709551614})"),
            "alice 18446744073709551614");
  EXPECT_EQ(Found(R"({"username":"alice","revision":1e300,"exp":1e300})"),
            "alice 18446744073709551615");
}

TEST_F(JwtTokensTest, WrongOrMissingClaimsAreRefused) {
  for (const char* claims : {"",
                             "null",
                             "[]",
                             "7",
                             "{",
                             R"({"username":"alice"})",
                             R"({"revision":7})",
                             R"({"username":"","revision":7})",
                             R"({"username":7,"revision":7})",
                             R"({"username":"alice","revision":"7"})",
                             R"({"username":"alice","revision":-1})",
                             R"({"username":"alice","revision":null})",
                             R"({"username":"alice","revision":1e999})",
                             R"({"username":"alice","revision":7,"exp":"never"})",
                             R"({"username":"alice","revision":7,"exp":null})",
                             R"({"username":"alice","revision":7,"exp":0})",
                             R"({"username":"alice","revision":7,"exp":-1e300})",
                             R"({"username":"alice","revision":7,"exp":1.7e9})",
                             R"({"username":"alice","revision":7,"nbf":1.8e9})",
                             "{\"username\":\"\xe9\",\"revision\":7}"}) {
    EXPECT_EQ(Found(claims), "") << claims;
  }
}

TEST_F(JwtTokensTest, WhatIsNoTokenIsRefused) {
  for (const char* text : {"", ".", "..", "...", "a.b.c", "abcdefghijklmnop.7", "e30.e30.e30"}) {
    EXPECT_EQ(FoundOf(text), "") << text;
  }
  const std::string padding(JwtTokens::kTokenBytesMax, 'x');
  EXPECT_EQ(Found(fmt::format(R"({{"username":"alice","revision":7,"x":"{}"}})", padding)), "");
  EXPECT_EQ(tokens_.signatures_verified(), 0u);
}

TEST_F(JwtTokensTest, ATokenIsVerifiedOnceAndEndsAllTheSame) {
  const std::string token = *tokens_.Make({.user = "alice", .revision = 7});
  for (int i = 0; i < 299; ++i) {
    EXPECT_EQ(FoundOf(token), "alice 7");
    clock_.Advance(Seconds(1));
  }
  EXPECT_EQ(tokens_.signatures_verified(), 1u);
  clock_.Advance(Seconds(1));
  EXPECT_EQ(FoundOf(token), "");
  EXPECT_EQ(tokens_.signatures_verified(), 1u);
}

TEST_F(JwtTokensTest, TheCacheIsBoundedAndKeepsWhatIsUsed) {
  JwtTokens tokens(key_, Seconds(300), &clock_, 16 << 10);
  const std::string used = *tokens.Make({.user = "alice", .revision = 1});
  const std::string unused = *tokens.Make({.user = "alice", .revision = 2});
  EXPECT_TRUE(tokens.Find(unused).has_value());
  for (uint64_t i = 0; i < 500; ++i) {
    EXPECT_TRUE(tokens.Find(*tokens.Make({.user = "bob", .revision = i})).has_value());
    EXPECT_TRUE(tokens.Find(used).has_value());
  }
  EXPECT_EQ(tokens.signatures_verified(), 502u);
  EXPECT_TRUE(tokens.Find(unused).has_value());
  EXPECT_EQ(tokens.signatures_verified(), 503u);
}

TEST_F(JwtTokensTest, ANameThatIsNotUtf8DoesNoHarm) {
  const absl::StatusOr<std::string> token = tokens_.Make({.user = "\xff", .revision = 7});
  ASSERT_TRUE(token.ok());
  EXPECT_EQ(FoundOf(*token), "\xef\xbf\xbd 7");
}

}  // namespace
}  // namespace conclave::server
