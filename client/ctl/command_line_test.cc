// How a command line is read: which command it means, its flags and its words. Texts and statuses
// are etcdctl's.
#include <gtest/gtest.h>

#include <cstdlib>
#include <sstream>

#include <CLI/CLI.hpp>
#include "client/ctl/choose_command.h"

namespace conclave::ctl {
namespace {

const std::vector<CommandEntry> kCommands{
    {"get", "", "", nullptr},         {"put", "", "", nullptr},
    {"elect", "", "", nullptr},       {"elect run", "", "", nullptr},
    {"lock", "", "", nullptr},        {"lock run", "", "", nullptr},
    {"lease grant", "", "", nullptr}, {"lease revoke", "", "", nullptr},
    {"lease list", "", "", nullptr},  {"endpoint status", "", "", nullptr}};

std::vector<std::string> Split(const std::string& line) {
  std::istringstream words(line);
  return {std::istream_iterator<std::string>(words), {}};
}

// "command: arguments", or what is wrong.
std::string Choice(const std::string& line) {
  std::string help_for;
  try {
    const Chosen chosen = ChooseCommand(kCommands, Split(line), help_for);
    if (chosen.command == nullptr) return "help: " + help_for;
    std::string text = std::string(chosen.command->name) + ":";
    for (const std::string& argument : chosen.arguments) text += " " + argument;
    return text;
  } catch (const Failure& failure) {
    return failure.what();
  }
}

TEST(ChooseCommandTest, FindsTheNameAmongFlags) {
  EXPECT_EQ(Choice("get a"), "get: a");
  EXPECT_EQ(Choice("--endpoints x:1 -w json get a --hex"), "get: --endpoints x:1 -w json a --hex");
  EXPECT_EQ(Choice("--hex get a"), "get: --hex a");
  EXPECT_EQ(Choice("--endpoints=get put a b"), "put: --endpoints=get a b");
  EXPECT_EQ(Choice("lease --hex grant 10"), "lease grant: --hex 10");
}

TEST(ChooseCommandTest, TheBeginningOfANameWillDo) {
  EXPECT_EQ(Choice("pu a b"), "put: a b");
  EXPECT_EQ(Choice("lea g 10"), "lease grant: 10");
  EXPECT_EQ(Choice("e x"),
            "unknown command \"e\" for \"conclavectl\"\nDid you mean \"elect\" or \"endpoint\"?");
  EXPECT_EQ(Choice("foo"), "unknown command \"foo\" for \"conclavectl\"");
  EXPECT_EQ(Choice("lease foo"), "unknown command \"foo\" for \"conclavectl lease\"");
}

TEST(ChooseCommandTest, RunNeedsANameAndASeparator) {
  EXPECT_EQ(Choice("lock run jobs -- sleep 1"), "lock run: jobs -- sleep 1");
  EXPECT_EQ(Choice("elect --ttl 5 run jobs -- sleep 1"), "elect run: --ttl 5 jobs -- sleep 1");
  EXPECT_EQ(Choice("lock run --try jobs -- true"), "lock run: --try jobs -- true");
  EXPECT_EQ(Choice("lock run --ttl 5 jobs -- sleep 1"), "lock run: --ttl 5 jobs -- sleep 1");
  // etcdctl's: a lock that is called "run".
  EXPECT_EQ(Choice("lock run"), "lock: run");
  EXPECT_EQ(Choice("lock run sleep 1"), "lock: run sleep 1");
  EXPECT_EQ(Choice("lock run -- sleep 1"), "lock: run -- sleep 1");
  EXPECT_EQ(Choice("elect run me"), "elect: run me");
  EXPECT_EQ(Choice("lock jobs run x -- y"), "lock: jobs run x -- y");
}

TEST(ChooseCommandTest, Help) {
  EXPECT_EQ(Choice(""), "help: ");
  EXPECT_EQ(Choice("--help"), "help: ");
  EXPECT_EQ(Choice("lease"), "help: lease");
  EXPECT_EQ(Choice("lease --help"), "help: lease");
  EXPECT_EQ(Choice("help get"), "get: --help");
  EXPECT_EQ(Choice("help"), "help: ");
  EXPECT_EQ(Choice("help lock run"), "lock run: --help");
}

struct Parsed {
  GlobalOptions options;
  std::int64_t limit = 0;
  bool prefix = false;
  Words words;
  std::string failure;
};

Parsed Parse(const std::string& line) {
  Parsed parsed;
  CLI::App app("", "conclavectl get");
  Flags flags(app);
  flags.Number("--limit", parsed.limit, "");
  flags.Switch("--prefix", parsed.prefix, "");
  AddGlobalFlags(app, parsed.options);
  try {
    parsed.words = ParseFlags(app, Split(line));
  } catch (const Failure& failure) {
    parsed.failure = std::to_string(failure.status()) + " " + failure.what();
  }
  return parsed;
}

TEST(ParseFlagsTest, FlagsStandAnywhere) {
  const Parsed parsed = Parse("a --limit 5 [1,2] --prefix -w=json -- -x --limit 7");
  EXPECT_EQ(parsed.failure, "");
  EXPECT_EQ(parsed.limit, 5);
  EXPECT_TRUE(parsed.prefix);
  EXPECT_EQ(parsed.options.format, "json");
  EXPECT_EQ(parsed.words.before, (std::vector<std::string>{"a", "[1,2]"}));
  EXPECT_EQ(parsed.words.after, (std::vector<std::string>{"-x", "--limit", "7"}));
}

TEST(ParseFlagsTest, TheFormsOfAFlag) {
  EXPECT_EQ(Parse("-wtable a").options.format, "table");
  EXPECT_EQ(Parse("--write-out=fields a").options.format, "fields");
  EXPECT_EQ(Parse("--endpoints= a").options.endpoints, "");
  EXPECT_EQ(Parse("--endpoints= a").words.before, std::vector<std::string>{"a"});
  EXPECT_EQ(Parse("--limit=-1 a").limit, -1);
  EXPECT_EQ(Parse("--limit -1 a").limit, -1);
  EXPECT_FALSE(Parse("--prefix=false a").prefix);
  EXPECT_TRUE(Parse("--prefix=true a").prefix);
  EXPECT_EQ(Parse("--limit 1 --limit 2 a").limit, 2);
  EXPECT_EQ(EndpointsOf(Parse("--endpoints a:1,b:2 --endpoints [::1]:3").options),
            (std::vector<std::string>{"a:1", "b:2", "[::1]:3"}));
}

TEST(ParseFlagsTest, WhatIsWrong) {
  EXPECT_EQ(Parse("--foo a").failure, "1 unknown flag: --foo");
  EXPECT_EQ(Parse("--foo=1 a").failure, "1 unknown flag: --foo");
  EXPECT_EQ(Parse("a -x").failure, "1 unknown shorthand flag: 'x' in -x");
  EXPECT_EQ(Parse("--limit x a").failure,
            "1 invalid argument \"x\" for \"--limit\" flag: expected an integer");
  EXPECT_EQ(Parse("--command-timeout x a").failure,
            "1 invalid argument \"x\" for \"--command-timeout\" flag: expected a duration such as "
            "30s, 5m or 1h30m");
  EXPECT_EQ(Parse("a --limit").failure, "1 flag needs an argument: --limit");
}

TEST(ParseFlagsTest, SuggestsTheFlagForATypo) {
  EXPECT_EQ(Parse("--prefx a").failure, "1 unknown flag: --prefx\nDid you mean \"--prefix\"?");
  EXPECT_TRUE(Parse("--endpoint=x a").failure.ends_with("mean \"--endpoints\"?"));
  EXPECT_TRUE(Parse("--write a").failure.ends_with("mean \"--write-out\"?"));
  EXPECT_TRUE(Parse("-prefix a").failure.ends_with("mean \"--prefix\"?"));
}

TEST(ParseFlagsTest, VariablesStandInForFlags) {
  setenv("ETCDCTL_ENDPOINTS", "v:1", 1);
  setenv("ETCDCTL_HEX", "true", 1);
  const Parsed from_variables = Parse("a");
  const Parsed from_flags = Parse("--endpoints f:1 a");
  unsetenv("ETCDCTL_ENDPOINTS");
  unsetenv("ETCDCTL_HEX");
  EXPECT_EQ(from_variables.options.endpoints, "v:1");
  EXPECT_TRUE(from_variables.options.hex);
  EXPECT_EQ(from_flags.options.endpoints, "f:1");
}

TEST(OptionsTest, TlsFlagsMakeEndpointsSecure) {
  const GlobalOptions plain;
  EXPECT_EQ(AddressOf(plain, "a:1"), "a:1");
  GlobalOptions secure;
  secure.ca_file = "ca.pem";
  EXPECT_EQ(AddressOf(secure, "a:1"), "https://a:1");
  EXPECT_EQ(AddressOf(secure, "http://a:1"), "http://a:1");
  EXPECT_EQ(AddressOf(secure, "unix:/run/c"), "unix:/run/c");
}

TEST(OptionsTest, RefusesWhatItCannotDo) {
  GlobalOptions options;
  options.insecure_skip_verify = true;
  EXPECT_THROW(ClientOptionsOf(options), Failure);
  options = {};
  options.discovery_domain = "example.com";
  EXPECT_THROW(ClientOptionsOf(options), Failure);
}

TEST(OptionsTest, UserMayBringThePassword) {
  GlobalOptions options;
  options.user = "root:a:b";
  EXPECT_EQ(ClientOptionsOf(options).user, "root");
  EXPECT_EQ(ClientOptionsOf(options).password, "a:b");
  options.user = "root:x";
  options.password = "p";
  EXPECT_EQ(ClientOptionsOf(options).user, "root:x");
}

}  // namespace
}  // namespace conclave::ctl
