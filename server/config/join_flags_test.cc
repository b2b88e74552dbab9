#include "server/config/join_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_split.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/command_line.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::StartsWith;

constexpr char kInsecure[] = "--cluster-size=3 --join-insecure ";

// Parses flags that are separated by spaces, on the machine b.example.
absl::StatusOr<ParseOutcome> ParseJoinLine(const std::string& line) {
  const std::vector<std::string> arguments = absl::StrSplit(line, ' ');
  return ParseCommandLine(arguments, {}, nullptr,
                          [](const auto&, const auto&) { return OwnHost{"b.example"}; });
}

// Returns the name, then the advertised and the listen URL for peers, and then those for clients.
std::string DefaultsOf(const std::string& line) {
  const absl::StatusOr<ParseOutcome> parsed = ParseJoinLine(line);
  if (!parsed.ok()) return parsed.status().ToString();
  const ServerConfig& config = parsed->config;
  std::string text = config.name;
  for (const auto* urls : {&config.initial_advertise_peer_urls, &config.listen_peer_urls,
                           &config.advertise_client_urls, &config.listen_client_urls}) {
    text += fmt::format(" {}", fmt::join(ToStrings(*urls), ","));
  }
  return text;
}

TEST(JoinFlagsTest, TheNameAndUrlsDefaultToTheOwnHost) {
  const std::string join = std::string(kInsecure) + "--join=a.example,b.example:7000 ";
  EXPECT_EQ(
      DefaultsOf(join + "--max-replicas=1"),
      "b http://b.example:7000 http://0.0.0.0:7000 http://b.example:2379 http://0.0.0.0:2379");
  EXPECT_EQ(DefaultsOf(join + "--advertise-host=10.0.0.7 --name=n"),
            "n http://10.0.0.7:2380 http://0.0.0.0:2380 http://10.0.0.7:2379 http://0.0.0.0:2379");
  EXPECT_EQ(
      DefaultsOf(join + "--advertise-host=fd00::7"),
      "fd00::7 http://[fd00::7]:2380 http://[::]:2380 http://[fd00::7]:2379 http://[::]:2379");
  EXPECT_EQ(DefaultsOf("--cluster-size=3 --join=a,b.example --certs-dir=/certs"),
            "b https://b.example:2380 https://0.0.0.0:2380 https://b.example:2379 "
            "https://0.0.0.0:2379");
}

TEST(JoinFlagsTest, ALoopbackHostListensOnlyOnLoopback) {
  EXPECT_EQ(DefaultsOf(std::string(kInsecure) + "--join=a,b --advertise-host=127.0.0.2"),
            "127.0.0.2 http://127.0.0.2:2380 http://127.0.0.2:2380 http://127.0.0.2:2379 "
            "http://127.0.0.2:2379");
}

TEST(JoinFlagsTest, AGivenUrlDeterminesItsCounterpart) {
  EXPECT_EQ(DefaultsOf(std::string(kInsecure) + "--join=a,b --listen-peer-urls=http://0.0.0.0:1 " +
                       "--advertise-client-urls=http://front:2"),
            "b http://b.example:1 http://0.0.0.0:1 http://front:2 http://0.0.0.0:2");
}

TEST(JoinFlagsTest, TheDataDirectoryDoesNotDependOnTheHost) {
  EXPECT_EQ(ParseJoinLine(std::string(kInsecure) + "--join=a,b --advertise-host=a")
                .value()
                .config.data_dir,
            "default.etcd");
  EXPECT_EQ(ParseJoinLine(std::string(kInsecure) + "--join=a,b").value().config.data_dir,
            "default.etcd");
}

TEST(JoinFlagsTest, JoinTakesHostsPortsAndUrls) {
  const auto parsed = ParseJoinLine(std::string(kInsecure) + "--join=a,b:1,::1,[::2]:3,http://c:4");
  EXPECT_THAT(ToStrings(JoinUrlsOf(parsed.value().config).value()),
              ElementsAre("http://a:2380", "http://b:1", "http://[::1]:2380", "http://[::2]:3",
                          "http://c:4"));
}

TEST(JoinFlagsTest, AReplicaNeedsNoSizeAndRecoverNeedsNoJoin) {
  EXPECT_TRUE(ParseJoinLine("--join=all --join-insecure --replica").ok());
  EXPECT_EQ(ParseJoinLine("--recover=00AB:Cd").value().config.recover, RecoverText(0xab, 0xcd));
}

TEST(JoinFlagsTest, AnErrorNamesTheFlag) {
  const std::string insecure = kInsecure;
  const std::pair<std::string, std::string> cases[] = {
      {"--cluster-size=3", "--cluster-size: expected --join"},
      {"--replica", "--replica: expected --join"},
      {"--join=a,b --join-insecure", "--cluster-size: expected the number of voters"},
      {"--join=a --join-insecure --cluster-size=1 --bootstrap-auth",
       "--bootstrap-auth: expected --client-cert-auth"},
      {"--bootstrap-auth", "--bootstrap-auth: "},
      {"--join=a,b --join-insecure --cluster-size=10", "--cluster-size: "},
      {"--join=a,b --cluster-size=3", "--join: expected mutual TLS"},
      {"--join=a,b --cluster-size=3 --peer-auto-tls", "--join: expected mutual TLS"},
      {insecure + "--join=a,b --force-new-cluster", "--force-new-cluster: expected --recover"},
      {insecure + "--join=all", "--bootstrap-member: expected the name"},
      {insecure + "--join=a,b:0", "--join: expected HOST"},
      {insecure + "--join=a,0.0.0.0", "--join: expected HOST"},
      {insecure + "--join=a,b --initial-cluster=a=http://a:2380", "--initial-cluster: expected"},
      {insecure + "--join=a,b --advertise-host=a:1", "--advertise-host: expected a host"},
      {insecure + "--join=a,b --advertise-host=0.0.0.0", "--advertise-host: expected a host"},
      {insecure + "--join=a,b --name=" + std::string(900, 'n'), "--join: expected the name"},
      {"--recover=ab", "--recover: expected CLUSTER_ID:MEMBER_ID"},
      {"--recover=ab:xy", "--recover: expected CLUSTER_ID:MEMBER_ID"}};
  for (const auto& [line, error] : cases) {
    EXPECT_THAT(std::string(MessageOf(ParseJoinLine(line).status())), StartsWith(error)) << line;
  }
}

}  // namespace
}  // namespace conclave::server
