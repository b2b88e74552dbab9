// What counts if flags, variables and a context say something; and where passwords come from.
#include "client/ctl/context_file.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <CLI/CLI.hpp>
#include "client/ctl/failure.h"

namespace conclave::ctl {
namespace {

class UseContextTest : public testing::Test {
 protected:
  void SetUp() override {
    directory_ = testing::TempDir() + "/conclave-contexts";
    std::filesystem::create_directories(directory_ + "/conclave");
    setenv("XDG_CONFIG_HOME", directory_.c_str(), 1);
    Write(
        "current: main\n"
        "contexts:\n"
        "  main: {endpoints: [a:1, b:1], cacert: /ca, user: ann, password_command: echo secret}\n"
        "  test: {endpoints: t:1, cert: /c, key: /k}\n");
  }
  void TearDown() override {
    unsetenv("XDG_CONFIG_HOME");
    std::filesystem::remove_all(directory_);
  }

  void Write(const std::string& text) const {
    std::ofstream(directory_ + "/conclave/contexts.yaml") << text;
  }

  static GlobalOptions Use(std::vector<std::string> arguments) {
    GlobalOptions options;
    CLI::App app;
    AddGlobalFlags(app, options);
    ParseFlags(app, arguments);
    UseContext(app, options);
    return options;
  }

  std::string directory_;
};

TEST_F(UseContextTest, TheCurrentOneFillsIn) {
  const GlobalOptions options = Use({});
  EXPECT_EQ(options.endpoints, "a:1,b:1");
  EXPECT_EQ(options.ca_file, "/ca");
  EXPECT_EQ(ClientOptionsOf(options).user, "ann");
  EXPECT_EQ(ClientOptionsOf(options).password, "secret");
}

TEST_F(UseContextTest, FlagsThenVariablesThenTheContext) {
  EXPECT_EQ(Use({"--context", "test"}).endpoints, "t:1");
  EXPECT_EQ(Use({"--context", "test", "--cert", "/mine"}).cert_file, "/mine");
  EXPECT_EQ(Use({"--context", "test", "--cert", "/mine"}).key_file, "");
  setenv("CONCLAVE_CONTEXT", "test", 1);
  EXPECT_EQ(Use({}).endpoints, "t:1");
  EXPECT_EQ(Use({"--context", "main"}).endpoints, "a:1,b:1");
  setenv("ETCDCTL_ENDPOINTS", "v:1", 1);
  EXPECT_THROW(Use({}), Failure) << "which cluster is meant?";
  EXPECT_EQ(Use({"--endpoints", "f:1"}).endpoints, "f:1");
  unsetenv("ETCDCTL_ENDPOINTS");
  unsetenv("CONCLAVE_CONTEXT");
}

TEST_F(UseContextTest, TheCurrentOneIsForItsOwnClusterOnly) {
  EXPECT_EQ(Use({"--endpoints", "other:1"}).user, "");
  EXPECT_EQ(Use({"--endpoints", "other:1"}).ca_file, "");
  EXPECT_EQ(Use({"--endpoints", "https://b:1"}).user, "ann");
  EXPECT_EQ(Use({"--endpoints", "tunnel:1", "--context", "main"}).user, "ann");
  EXPECT_EQ(Use({"--context="}).endpoints, GlobalOptions().endpoints);
}

TEST_F(UseContextTest, AnotherUserHasAnotherPassword) {
  EXPECT_EQ(Use({"--user", "bob"}).password_command, "");
  EXPECT_EQ(Use({"--user", "ann"}).password_command, "echo secret");
  EXPECT_EQ(ClientOptionsOf(Use({"--password", "given"})).password, "given");
}

TEST_F(UseContextTest, SaysWhatIsWrong) {
  EXPECT_THROW(Use({"--context", "none"}), Failure);
  Write("contexts: 5\n");
  EXPECT_THROW(Use({}), Failure);
  EXPECT_EQ(Use({"--context="}).endpoints, GlobalOptions().endpoints);
  EXPECT_THROW(PasswordFrom("exit 3"), Failure);
  EXPECT_THROW(PasswordFrom("true"), Failure);
  EXPECT_EQ(PasswordFrom("printf 'a b\\r\\nsecond line\\n'"), "a b");
}

}  // namespace
}  // namespace conclave::ctl
