#include "server/zookeeper/sasl.h"

#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"
#include "server/zookeeper/jaas.h"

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
  EXPECT_EQ(users->users, (SaslUsers{{"ann", "};\"//"}, {"bob", "plain"}}));
  EXPECT_FALSE(users->kerberos);
}

TEST(Jaas, ReadsEscapesAndCommentsAsJavaDoes) {
  const auto server = ParseJaas(R"(Server { a.B required user_a="x\ty\\t\q" user_b='\1011\477\351\7'
      user_c=one// user_old=o
      user_d=two/* ; */; };)");
  ASSERT_TRUE(server.ok()) << server.status();
  EXPECT_EQ(server->users,
            (SaslUsers{{"a", "x\ty\\tq"}, {"b", "A1'7\u00e9\a"}, {"c", "one"}, {"d", "two"}}));
}

TEST(Jaas, KeepsTheSlashesOfAPasswordIfJavaWouldRejectTheFile) {
  for (const std::string password : {"pass//word", "pass/*word", "pass/word"}) {
    const auto server = ParseJaas("Server { a.B required user_a=" + password + ";\n};");
    ASSERT_TRUE(server.ok()) << server.status();
    EXPECT_EQ(server->users, (SaslUsers{{"a", password}}));
  }
}

TEST(Jaas, TakesTheKeytabAndThePrincipalOfTheServerSection) {
  const auto server = ParseJaas(R"(
      Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true
               keyTab="FILE:/keys/zk.keytab" storeKey=true principal="zookeeper/a@REALM";
               other.Module optional principal="other"; };
      Client { com.sun.security.auth.module.Krb5LoginModule required keyTab="/keys/client"; };)");
  ASSERT_TRUE(server.ok() && server->kerberos) << server.status();
  EXPECT_EQ(server->kerberos->keytab, "/keys/zk.keytab");
  EXPECT_EQ(server->kerberos->principal, "zookeeper/a@REALM");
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
