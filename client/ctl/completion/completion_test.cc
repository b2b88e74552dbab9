// What completion makes of a line that somebody is typing. The shells themselves are tested by
// jepsen-style-tests/e2e/client/ctl/terminal_test.py.
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "client/ctl/completion/shell_line.h"
#include "client/ctl/completion/suggest.h"

namespace conclave::ctl {
namespace {

class Sorted : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--order", order_, "ASCEND or DESCEND");
    flags.Text("--consistency", order_, "l: linearizable, s: serializable");
    flags.Switch("--prefix", prefix_, "get all keys that begin with <key>");
  }
  int Run(Tool&, const Words&) override { return 0; }

 private:
  std::string order_;
  bool prefix_ = false;
};

const std::vector<CommandEntry> kKnown{
    {"get", "<key> [range_end]", "Gets", Make<Sorted>},
    {"put", "<key> [value]", "", nullptr},
    {"lease grant", "<ttl>", "", nullptr},
    {"lease revoke", "<leaseID>", "Revokes", nullptr},
    {"lock", "<name> [command ...]", "", nullptr},
    {"lock run", "<name> -- command ...", "Runs", Make<Sorted>},
    {"config publish", "<file> ...", "", nullptr},
    {"config status", "<name>", "", nullptr},
    {"user add", "<user name>", "", nullptr},
    {"user delete", "<user name>", "", nullptr},
    {"completion", "<bash|zsh|fish|powershell>", "", nullptr},
};

// "wanted: known ones", of the words up to the last one, which is being typed.
std::string Next(std::vector<std::string> words) {
  const std::string last = words.back();
  words.pop_back();
  const Suggestion next = Suggest(kKnown, words, last);
  static constexpr const char* kNames[] = {
      "",      "keys",  "leases",   "holds", "configurations", "members",
      "users", "roles", "contexts", "files", "command"};
  return std::string(kNames[static_cast<int>(next.wanted)]) + ":" +
         absl::StrJoin(next.known, ",", [&next](std::string* out, const Candidate& candidate) {
           *out += next.prefix + candidate.value;
         });
}

TEST(SuggestTest, Commands) {
  EXPECT_EQ(Next({""}), ":get,put,lease,lock,config,user,completion");
  EXPECT_EQ(Next({"l"}), ":lease,lock");
  EXPECT_EQ(Next({"--hex", "--endpoints", "a", "pu"}), ":put");
  EXPECT_EQ(Next({"lease", ""}), ":grant,revoke");
  EXPECT_EQ(Next({"lea", "r"}), ":revoke");
  EXPECT_EQ(Next({"help", "lease", "r"}), ":revoke");
  EXPECT_EQ(Next({"nothing", ""}), ":");
}

TEST(SuggestTest, Words) {
  EXPECT_EQ(Next({"get", ""}), "keys:");
  EXPECT_EQ(Next({"get", "a", ""}), "keys:");
  EXPECT_EQ(Next({"get", "a", "b", ""}), ":");
  EXPECT_EQ(Next({"get", "--", "-a"}), "keys:");
  EXPECT_EQ(Next({"put", "--hex", "a", ""}), ":");
  EXPECT_EQ(Next({"lease", "revoke", "1"}), "leases:");
  EXPECT_EQ(Next({"config", "publish", "a", "b", ""}), "files:");
  EXPECT_EQ(Next({"config", "status", ""}), "configurations:");
  EXPECT_EQ(Next({"user", "delete", ""}), "users:");
  EXPECT_EQ(Next({"user", "add", ""}), ":");
  EXPECT_EQ(Next({"completion", ""}), ":bash,zsh,fish,powershell");
}

TEST(SuggestTest, CommandsThatRun) {
  EXPECT_EQ(Next({"lock", ""}), "holds:run");
  EXPECT_EQ(Next({"lock", "run", ""}), "holds:");
  EXPECT_EQ(Next({"lock", "run", "--or"}), ":--order");
  EXPECT_EQ(Next({"lock", "run", "--order", "ASCEND", ""}), "holds:");
  EXPECT_EQ(Next({"lock", "run", "a", "--", ""}), "command:");
  EXPECT_EQ(Next({"lock", "run", "a", "--", "ls", ""}), "files:");
  EXPECT_EQ(Next({"lock", "a", ""}), "command:");
  EXPECT_EQ(Next({"lock", "a", "ls", ""}), "files:");
}

TEST(SuggestTest, FlagsAndTheirValues) {
  EXPECT_EQ(Next({"get", "--o"}), ":--order");
  EXPECT_EQ(Next({"get", "a", "--pr"}), ":--prefix");
  EXPECT_EQ(Next({"put", "--pr"}), ":");
  EXPECT_EQ(Next({"get", "--order", ""}), ":ASCEND,DESCEND");
  EXPECT_EQ(Next({"get", "--order=D"}), ":--order=DESCEND");
  EXPECT_EQ(Next({"get", "--consistency", ""}), ":l,s");
  EXPECT_EQ(Next({"-w", ""}), ":fields,json,protobuf,simple,table");
  EXPECT_EQ(Next({"--cacert", ""}), "files:");
  EXPECT_EQ(Next({"--context=a"}), "contexts:");
  EXPECT_EQ(Next({"--user", ""}), "users:");
  EXPECT_EQ(Next({"--max-r"}), ":");  // hidden
}

TEST(ShellLineTest, CutsAsShellsDo) {
  const auto cut = [](std::string_view line) {
    const ShellLine found = CutLine(line);
    return absl::StrJoin(found.words, "|") + ">" + found.last;
  };
  EXPECT_EQ(cut("conclavectl get a"), "conclavectl|get>a");
  EXPECT_EQ(cut("conclavectl get "), "conclavectl|get>");
  EXPECT_EQ(cut("X=1 Y='a b' conclavectl get"), "conclavectl>get");
  EXPECT_EQ(cut(R"(c 'a b' "c \" \d $x" e\ f 'g h)"), R"(c|a b|c " \d $x|e f>g h)");
  EXPECT_EQ(cut(""), ">");
  EXPECT_EQ(cut("a b\\"), "a>b");
}

TEST(ShellLineTest, WhatIsQuotedIsOneWordAgain) {
  const std::string nasty = R"(a b'c"d$(e)`f`;g|h&i*j?k~l#m!n\o{p}<q>[r])";
  EXPECT_EQ(ShellUnquoted(QuotedFor(0, nasty)).text, nasty);
  EXPECT_EQ(ShellUnquoted("'" + QuotedFor('\'', nasty)).text, nasty);
  EXPECT_EQ(ShellUnquoted("\"" + QuotedFor('"', nasty)).text, nasty);
  EXPECT_EQ(QuotedFor(0, "a/b-c_d:e=f,g"), "a/b-c_d:e=f,g");
  EXPECT_EQ(QuotedFor(0, "$(x)"), "\\$\\(x\\)");
}

}  // namespace
}  // namespace conclave::ctl
