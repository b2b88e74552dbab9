// contexts.yaml as people save it: read, or refused with the line and what is wrong there. Changes
// of `current` leave the rest as it is.
#include "client/ctl/context_file.h"

#include <gtest/gtest.h>

#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

constexpr char kPath[] = "/home/ann/.config/conclave/contexts.yaml";

constexpr char kFile[] = R"(# mine
current: local  # this machine
contexts:
  local: {endpoints: 127.0.0.1:2379}
  "the big one":
    endpoints: [db1:2379, db2:2379]
    cacert: ca.pem
    cert: ~/me.pem
    key: /etc/me.key
    user: root
    password_command: pass show db
)";

std::string Complaint(const std::string& text) {
  try {
    ParseContexts(text, "f");
    return "";
  } catch (const Failure& failure) {
    return failure.what();
  }
}

TEST(ContextFileTest, ReadsWhatPeopleWrite) {
  setenv("HOME", "/home/ann", 1);
  const ContextFile file = ParseContexts(kFile, kPath);
  EXPECT_EQ(file.current, "local");
  ASSERT_EQ(file.contexts.size(), 2U);
  EXPECT_EQ(file.Find("local")->endpoints, "127.0.0.1:2379");
  const Context& big = *file.Find("the big one");
  EXPECT_EQ(big.endpoints, "db1:2379,db2:2379");
  EXPECT_EQ(big.ca_file, "/home/ann/.config/conclave/ca.pem");
  EXPECT_EQ(big.cert_file, "/home/ann/me.pem");
  EXPECT_EQ(big.key_file, "/etc/me.key");
  EXPECT_EQ(big.user, "root");
  EXPECT_EQ(big.password_command, "pass show db");
  EXPECT_EQ(file.Find("other"), nullptr);
}

TEST(ContextFileTest, ReadsWhatEditorsMakeOfIt) {
  EXPECT_EQ(ParseContexts("\xEF\xBB\xBF"
                          "contexts:\r\n  a:\r\n    endpoints: b:1\r\n",
                          kPath)
                .Find("a")
                ->endpoints,
            "b:1");
  EXPECT_TRUE(ParseContexts("", kPath).contexts.empty());
  EXPECT_TRUE(ParseContexts("# nothing yet\n", kPath).contexts.empty());
  EXPECT_TRUE(ParseContexts("current:\ncontexts:\n", kPath).contexts.empty());
  EXPECT_EQ(
      ParseContexts("contexts:\n  a:\n    endpoints: b:1\t# one\n\t\n", kPath).contexts.size(), 1U);
}

TEST(ContextFileTest, ReadsUtf16AndAnyLineEnding) {
  std::string file = "\xFF\xFE";
  for (const char c : std::string("contexts:\r  a:\r\n    endpoints: b:1\r")) file += {c, '\0'};
  EXPECT_EQ(ParseContexts(file, kPath).contexts.size(), 1U);
  EXPECT_EQ(WithCurrent(file, kPath, "a"), "contexts:\n  a:\n    endpoints: b:1\ncurrent: a\n");
  EXPECT_EQ(WithCurrent("current: b\rcontexts: {a: {endpoints: b}}\r", kPath, "a"),
            "current: a\ncontexts: {a: {endpoints: b}}\n");
}

TEST(ContextFileTest, NamesTheLineAndTheCause) {
  EXPECT_EQ(Complaint("contexts:\n\ta:\n"),
            "f, line 2: it is indented with a tab: YAML wants spaces");
  EXPECT_EQ(Complaint("contexts:\n  a: {endpoints: b}\n  c: {endpoints: b}\n  a: {endpoints: d}\n"),
            "f, line 4: \"a\" is there twice, first in line 2");
  EXPECT_EQ(Complaint("contexts:\n  a:\n    endpoints: b\n    endpoints: c\n"),
            "f, line 4: \"endpoints\" is there twice, first in line 3");
  EXPECT_EQ(Complaint("contexts:\n  a:\n    endpoint: b\n"),
            "f, line 3: \"endpoint\" is not known: expected endpoints, certs_dir, cacert, cert, "
            "key, namespace, user or "
            "password_command");
  EXPECT_EQ(Complaint("contexts:\n  a:\n    user: b\n"),
            "f, line 2: context \"a\" has no endpoints");
  EXPECT_EQ(Complaint("contexts:\n  a:\n"),
            "f, line 2: expected \"name: value\" lines for context \"a\"");
  EXPECT_EQ(Complaint("contexts: [a]\n"), "f, line 1: expected \"name: value\" lines for contexts");
  EXPECT_EQ(Complaint("context:\n"),
            "f, line 1: \"context\" is not known here: expected current or contexts");
  EXPECT_EQ(Complaint("contexts:\n  a: b: c\n").substr(0, 11), "f, line 2: ");
  EXPECT_EQ(Complaint("\xFF\xFEz"),
            "f, line 1, column 1: the file looks like UTF-16, but ends within a character: save it "
            "as UTF-8");
  EXPECT_NE(Complaint(std::string(100'000, '[')), "");
}

TEST(ContextFileTest, RefusesPasswordsWithoutRepeatingThem) {
  for (const char* const line : {"password: hunter2", "user: root:hunter2"}) {
    const std::string text = "contexts:\n  a:\n    endpoints: b:1\n    " + std::string(line) + "\n";
    EXPECT_NE(Complaint(text), "");
    EXPECT_EQ(Complaint(text).find("hunter2"), std::string::npos);
  }
  EXPECT_EQ(Complaint("contexts:\n  a:\n    endpoints: http://root:hunter2@b:1\n"),
            "f, line 3: an endpoint is HOST:PORT: the user goes into user");
}

TEST(ContextFileTest, ChangesNothingButTheCurrentOne) {
  std::string expected(kFile);
  expected.replace(expected.find("local  #"), 5, "the big one");
  EXPECT_EQ(WithCurrent(kFile, kPath, "the big one"), expected);
  EXPECT_EQ(WithCurrent(expected, kPath, "local"), kFile);
  const std::string contexts = "contexts:\r\n  a: {endpoints: b}\r\n";
  EXPECT_EQ(WithCurrent("\xEF\xBB\xBF" + contexts, kPath, "a"),
            "\xEF\xBB\xBF" + contexts + "current: a\r\n");
  EXPECT_EQ(WithCurrent("\xEF\xBB\xBF"
                        "current:\r\n" +
                            contexts,
                        kPath, "a"),
            "\xEF\xBB\xBF"
            "current: a\r\n" +
                contexts);
  EXPECT_EQ(WithCurrent("current: 'x: y'\n" + contexts, kPath, "a"), "current: a\n" + contexts);
}

TEST(ContextFileTest, AsksPeopleWhereItCannotChangeIt) {
  EXPECT_THROW(WithCurrent("{current: a, contexts: {b: {endpoints: c}}}", kPath, "b"), Failure);
  EXPECT_THROW(WithCurrent("current: >-\n  a\ncontexts: {}\n", kPath, "b"), Failure);
}

}  // namespace
}  // namespace conclave::ctl
