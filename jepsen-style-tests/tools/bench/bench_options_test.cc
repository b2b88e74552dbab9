#include "jepsen-style-tests/tools/bench/bench_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"

namespace conclave::client {
namespace {

absl::StatusOr<BenchOptions> Parse(std::vector<const char*> arguments) {
  arguments.insert(arguments.begin(), "conclave-bench");
  return ParseBenchOptions(static_cast<int>(arguments.size()), arguments.data());
}

TEST(BenchOptionsTest, Defaults) {
  const auto options = Parse({});
  ASSERT_TRUE(options.ok());
  EXPECT_THAT(options->endpoints, testing::ElementsAre("127.0.0.1:2379"));
  EXPECT_EQ(options->operation, BenchOperation::kPut);
  EXPECT_EQ(options->outstanding, 64u);
  EXPECT_EQ(options->connections, 1u);
  EXPECT_EQ(options->duration, std::chrono::seconds(10));
}

TEST(BenchOptionsTest, ListsAndTimes) {
  const auto options = Parse({"--endpoints=a:1,b:2,c:3", "--server-pids=7,8", "--duration=0.5",
                              "--op=mixed", "--warm-up=0", "--clients=9"});
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_THAT(options->endpoints, testing::ElementsAre("a:1", "b:2", "c:3"));
  EXPECT_THAT(options->server_pids, testing::ElementsAre(7, 8));
  EXPECT_EQ(options->connections, 3u);
  EXPECT_EQ(options->duration, std::chrono::milliseconds(500));
  EXPECT_EQ(options->warm_up, std::chrono::milliseconds(0));
  EXPECT_EQ(options->operation, BenchOperation::kMixed);
  EXPECT_EQ(options->outstanding, 9u);
}

TEST(BenchOptionsTest, OneConnectionToTheLeaderUnlessMoreAreAskedFor) {
  EXPECT_EQ(Parse({"--endpoints=a:1,b:2", "--target-leader"})->connections, 1u);
  EXPECT_EQ(Parse({"--endpoints=a:1,b:2", "--target-leader", "--connections=4"})->connections, 4u);
}

TEST(BenchOptionsTest, TakesTheEndpointFormsAndTheFolderOfTheLibrary) {
  const auto mixed = Parse({"--endpoints=a:1, https://b:2,unix:/c"});
  EXPECT_THAT(mixed->endpoints, testing::ElementsAre("http://a:1", "https://b:2", "unix:/c"));
  EXPECT_TRUE(mixed->tls.required);
  EXPECT_THAT(Parse({"--certs-dir=d", "--cacert=ca"})->tls,
              testing::FieldsAre("ca", "d/tls.crt", "d/tls.key", false));
  EXPECT_THAT(std::string(Parse({"--endpoints=a:1,b"}).status().message()),
              testing::HasSubstr("expected host:port"));
  EXPECT_FALSE(Parse({"--op=keepalive", "--cleanup"}).ok());
}

TEST(BenchOptionsTest, EveryOperationHasItsName) {
  for (const char* name :
       {"put", "range", "txn", "mixed", "watch", "keepalive", "sign-in", "verify"}) {
    const auto options = Parse({"--op", name, "--user=ada:secret"});
    ASSERT_TRUE(options.ok()) << options.status();
    EXPECT_STREQ(NameOf(options->operation), name);
  }
}

TEST(BenchOptionsTest, AUserHasAPassword) {
  EXPECT_EQ(Parse({"--user=ada:a:b"})->user, "ada:a:b");
  EXPECT_EQ(Parse({"--user=ada"}).status().message(), "--user: expected NAME:PASSWORD");
  EXPECT_FALSE(Parse({"--op=sign-in"}).ok());
  EXPECT_FALSE(Parse({"--op=sign-in", "--user=ada:secret", "--target-leader"}).ok());
}

TEST(BenchOptionsTest, AWatchLoadNeedsRoomForTheTime) {
  EXPECT_TRUE(Parse({"--op=watch", "--value-size=20"}).ok());
  EXPECT_EQ(Parse({"--op=watch", "--value-size=19"}).status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(BenchOptionsTest, RandomValuesAreRejectedWhereTheyWouldBeIgnored) {
  EXPECT_TRUE(Parse({"--random-values"})->random_values);
  EXPECT_FALSE(Parse({"--random-values", "--op=watch"}).ok());
  EXPECT_FALSE(Parse({"--random-values", "--op=keepalive"}).ok());
}

TEST(BenchOptionsTest, VerifyCoversTheWholeKeySpace) {
  EXPECT_EQ(Parse({"--op=verify", "--key-space=77"})->operations, 77u);
  EXPECT_FALSE(Parse({"--op=verify", "--duration=1"}).ok());
}

TEST(BenchOptionsTest, ZooKeeperLoadsDefaultToZooKeepersPort) {
  for (const char* name : {"zk-create", "zk-set", "zk-get"}) {
    EXPECT_THAT(Parse({"--op", name})->endpoints, testing::ElementsAre("127.0.0.1:2181"));
    EXPECT_THAT(Parse({"--op", name, "--endpoints=a:1"})->endpoints, testing::ElementsAre("a:1"));
  }
}

TEST(BenchOptionsTest, ZooKeeperLoadsRejectOptionsThatTheyWouldIgnore) {
  EXPECT_EQ(Parse({"--op=zk-get", "--serializable"}).status().message(),
            "--serializable cannot be used with --op=zk-get");
  EXPECT_FALSE(Parse({"--op=zk-set", "--user=ada:secret"}).ok());
  EXPECT_FALSE(Parse({"--op=zk-create", "--key-space=5"}).ok());
  EXPECT_TRUE(Parse({"--op=zk-set", "--key-space=5", "--filled", "--random-values"}).ok());
}

TEST(BenchOptionsTest, HelpIsNotAnError) {
  const auto options = Parse({"--help"});
  EXPECT_EQ(options.status().code(), absl::StatusCode::kCancelled);
  const std::string help(options.status().message());
  EXPECT_THAT(help, testing::HasSubstr("--outstanding"));
  EXPECT_THAT(help, testing::HasSubstr("calls in flight: 1 to 100000; default 64"));
  EXPECT_THAT(absl::StrReplaceAll(help, {{"\n" + std::string(32, ' '), " "}}),
              testing::HasSubstr("keepalive, mixed, put, range, sign-in, txn, verify, watch, "
                                 "zk-create, zk-get, zk-set; default put"));
  EXPECT_THAT(help, testing::HasSubstr("--sequential  "));
  for (const char* jargon : {"ENUM", "UINT", "INT in", "->", "{", "["}) {
    EXPECT_THAT(help.substr(help.find("Options:")), testing::Not(testing::HasSubstr(jargon)));
  }
}

TEST(BenchOptionsTest, WrongOnesAreNamed) {
  for (const auto& [argument, named] :
       std::vector<std::pair<const char*, const char*>>{{"--outstanding=0", "--outstanding"},
                                                        {"--op=nonsense", "--op"},
                                                        {"--key-size=2", "--key-size"},
                                                        {"--read-percent=101", "--read-percent"},
                                                        {"--watchers=0", "--watchers"},
                                                        {"--range-keys=20000", "--range-keys"},
                                                        {"--nonsense", "--nonsense"}}) {
    const auto options = Parse({argument});
    ASSERT_EQ(options.status().code(), absl::StatusCode::kInvalidArgument) << argument;
    EXPECT_THAT(std::string(options.status().message()), testing::HasSubstr(named));
  }
}

}  // namespace
}  // namespace conclave::client
