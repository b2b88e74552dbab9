#include "server/zookeeper/sasl.h"

#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"

namespace conclave::server::zookeeper {
namespace {

// The example of RFC 2831, section 4.
constexpr char kNonce[] = "OA6MG9tEQGm2hh";
constexpr char kResponse[] =
    R"(charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",)"
    R"(nc=00000001,cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",)"
    R"(response=d388dad90d4bbd760a152321f2143af7,qop=auth)";

TEST(Sasl, AcceptsTheExampleOfTheRfc) {
  const auto success = VerifyDigestResponse(kResponse, kNonce, {{"chris", "secret"}});
  ASSERT_TRUE(success);
  EXPECT_EQ(success->user, "chris");
  EXPECT_EQ(success->token, "rspauth=ea40f60335c427b5527b84dbabcdfffd");
}

TEST(Sasl, AcceptsAPasswordHashedInLatin1OrInUtf8) {
  for (const char* hash :
       {"d42ad65a3bcf5572827df9ba512661c3", "5937c1975b0697bc4f38d51c098ced31"}) {
    const std::string response =
        absl::StrReplaceAll(kResponse, {{"d388dad90d4bbd760a152321f2143af7", hash}});
    EXPECT_TRUE(VerifyDigestResponse(response, kNonce, {{"chris", "p\u00e4ssw\u00f6rd"}})) << hash;
  }
}

TEST(Sasl, RejectsAWrongPasswordAReplayAndAChangedResponse) {
  const SaslUsers users = {{"chris", "secret"}, {"", ""}};
  EXPECT_FALSE(VerifyDigestResponse(kResponse, kNonce, {{"chris", "Secret"}}));
  EXPECT_FALSE(VerifyDigestResponse(kResponse, "another", users));
  const std::pair<const char*, const char*> changes[] = {{"qop=auth", "qop=auth,authzid=root"},
                                                         {"qop=auth", "qop=auth,username=root"},
                                                         {"qop=auth", "qop=auth-conf"},
                                                         {"response=", "other="},
                                                         {"qop=auth", "qop=\"auth"}};
  for (const auto& [from, to] : changes) {
    EXPECT_FALSE(VerifyDigestResponse(absl::StrReplaceAll(kResponse, {{from, to}}), kNonce, users))
        << to;
  }
}

TEST(Jaas, TakesOnlyTheUsersOfTheServerSection) {
  const auto users = ParseJaas(
      "QuorumServer { a.B required user_peer=\"p\"; };\r\n"
      "Server{\r\n  a.B required // user_old=\"o\"\r\n"
      "  /* user_older=\"o\" */ user_ann = \"};\\\"//\"\r\n  user_bob=plain;\r\n};\r\n"
      "Client { a.B required user_me=\"m\"; };");
  ASSERT_TRUE(users.ok()) << users.status();
  EXPECT_EQ(*users, (SaslUsers{{"ann", "};\"//"}, {"bob", "plain"}}));
}

TEST(Jaas, RejectsAFileWithoutUsableUsersAndDoesNotQuoteIt) {
  for (const char* text : {"", "ann:hunter2", "Server { a.B required user_ann=\"hunter2; };",
                           "Server { a.B required user_ann=; };",
                           "Server { a.B required user_ann=\"${hunter2}\"; };"}) {
    const auto users = ParseJaas(text);
    EXPECT_FALSE(users.ok()) << text;
    EXPECT_EQ(users.status().ToString().find("hunter2"), std::string::npos);
  }
}

}  // namespace
}  // namespace conclave::server::zookeeper
