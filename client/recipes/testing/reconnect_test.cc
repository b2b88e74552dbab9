// Tests which endpoints a client dials, and when.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/core/follow_members.h"
#include "client/core/scripted_cluster.h"

namespace conclave::core {
namespace {

using testing::ElementsAre;
using testing::Key;

class ReconnectTest : public testing::Test {
 protected:
  Client Follower(const ClientOptions& options, const std::vector<std::string>& advertised) {
    cluster_.advertised = advertised;
    Client client = cluster_.NewClient(options);
    FollowCheckedMembers(client);
    cluster_.Run(Milliseconds(100));
    return client;
  }
  absl::Status Read(const Client& client, Duration within = Seconds(6)) {
    const auto result = ScriptedCluster::Start(client.Get("k"));
    cluster_.Run(within);
    return result->status();
  }
  void Stop(const std::string& endpoint) {
    cluster_.Set(endpoint, {.connect_error = absl::UnavailableError(endpoint + " is down")});
    cluster_.Run(Milliseconds(5));  // until the client has noticed
  }

  ScriptedCluster cluster_;
};

TEST_F(ReconnectTest, AnyTlsOptionAppliesToEndpointsWithoutAScheme) {
  for (const TlsOptions& tls : {TlsOptions{.ca_file = "f"}, TlsOptions{.cert_file = "f"},
                                TlsOptions{.key_file = "f"}, TlsOptions{.server_name = "n"}}) {
    for (const char* endpoint : {"a:1", "http://b:1", "unix:/c"}) {
      EXPECT_TRUE(Read(cluster_.NewClient({.endpoints = {endpoint}, .tls = tls})).ok());
    }
  }
  EXPECT_THAT(cluster_.members, ElementsAre(Key("http://b:1"), Key("https://a:1"), Key("unix:/c")));
}

TEST_F(ReconnectTest, EachCallReadsMissingTlsFilesAgain) {
  const ScriptedMember missing{.connect_error = absl::FailedPreconditionError("cannot read")};
  cluster_.Set("a:1", missing);
  const Client client = cluster_.NewClient({.endpoints = {"a:1"}});
  EXPECT_TRUE(absl::IsFailedPrecondition(Read(client, Milliseconds(10))));
  cluster_.Set("a:1", {});
  EXPECT_TRUE(Read(client).ok());
  // FailedPrecondition would tell the holder of a lock that it has lost it.
  cluster_.Set("a:1", missing);
  cluster_.Run(Milliseconds(5));
  EXPECT_EQ(Read(client), absl::UnavailableError("cannot read"));
}

TEST_F(ReconnectTest, AMalformedEndpointIsPermanentOnlyWithoutAnother) {
  cluster_.Set("bad", {.connect_error = absl::InvalidArgumentError("the port is missing")});
  cluster_.Set("a:1", {.drops_packets = true});
  EXPECT_TRUE(absl::IsInvalidArgument(Read(cluster_.NewClient({.endpoints = {"bad"}}))));
  EXPECT_TRUE(absl::IsUnavailable(Read(cluster_.NewClient({.endpoints = {"bad", "a:1"}}))));
}

TEST_F(ReconnectTest, AnIdleClientFollowsQuickReplacementsAndReturnsToTheGivenEndpoint) {
  const Client client = Follower({.endpoints = {"m:1"}}, {"http://m:1"});
  for (int port = 1; port < 8; ++port) {
    const std::string old = "m:" + std::to_string(port);
    cluster_.advertised = {"http://" + old, "http://m:" + std::to_string(port + 1)};
    cluster_.Run(Milliseconds(port == 1 ? 2100 : 500));
    Stop(old);
  }
  EXPECT_TRUE(Read(client).ok());
  Stop("m:8");
  cluster_.Set("m:1", {.cluster_id = 2});  // restored from a backup
  EXPECT_TRUE(Read(client).ok());
}

TEST_F(ReconnectTest, UnreachableMembersDoNotDelayOrHideAProxy) {
  const Client client = Follower({.endpoints = {"proxy:1"}},
                                 {"http://m:1", "http://m:2", "http://m:3", "http://m:4"});
  for (const char* member : {"m:1", "m:2", "m:3", "m:4"}) Stop(member);
  for (int outage = 0; outage < 5; ++outage) {
    Stop("proxy:1");
    EXPECT_EQ(Read(client, Seconds(6 + outage)), absl::UnavailableError("proxy:1 is down"));
    cluster_.Set("proxy:1", {});
    EXPECT_TRUE(Read(client, Milliseconds(1100)).ok());
  }
}

TEST_F(ReconnectTest, LeavesTheGivenEndpointOnlyIfItFails) {
  const Client client = Follower({.endpoints = {"a:1"}}, {"http://b:1"});
  EXPECT_TRUE(Read(client, Seconds(60)).ok());
  EXPECT_THAT(cluster_.members, ElementsAre(Key("a:1")));
  cluster_.Set("a:1", {.call_error = absl::UnavailableError("etcdserver: no leader")});
  EXPECT_TRUE(Read(client, Milliseconds(100)).ok());
}

TEST_F(ReconnectTest, SendsNoRequestOrPasswordToAnotherCluster) {
  cluster_.Set("localhost:2", {.cluster_id = 2});
  const Client client = Follower({.endpoints = {"localhost:1"}, .user = "ada", .password = "p"},
                                 {"http://localhost:2"});
  Stop("localhost:1");
  EXPECT_TRUE(absl::IsUnavailable(Read(client)));
  EXPECT_THAT(cluster_.members["localhost:2"].methods,
              testing::Each("/etcdserverpb.Auth/AuthStatus"));
  cluster_.Set("localhost:2", {});
  EXPECT_TRUE(Read(client).ok());
}

TEST_F(ReconnectTest, WaitsForAProxyThatAuthenticatesTheClient) {
  cluster_.Set("m:1", {.call_error = absl::InvalidArgumentError("etcdserver: user name is empty")});
  const Client client = Follower({.endpoints = {"proxy:1"}}, {"http://m:1"});
  Stop("proxy:1");
  EXPECT_TRUE(absl::IsUnavailable(Read(client)));
}

TEST_F(ReconnectTest, DoesNotLeaveTlsOrATunnelForPlainText) {
  const Client tls = Follower({.endpoints = {"a:1"}, .tls = {.ca_file = "f"}}, {"http://m:1"});
  const Client tunnel = Follower({.endpoints = {"127.0.0.1:1"}, .token = "t"}, {"http://m:1"});
  Stop("https://a:1");
  Stop("127.0.0.1:1");
  EXPECT_FALSE(Read(tls).ok());
  EXPECT_FALSE(Read(tunnel).ok());
  EXPECT_EQ(cluster_.members.size(), 2U);
}

TEST_F(ReconnectTest, FollowMembersTrustsTheListAsInEarlierReleases) {
  cluster_.advertised = {"http://m:1"};
  const Client client = cluster_.NewClient({.endpoints = {"127.0.0.1:1"}, .token = "t"});
  client.FollowMembers();
  cluster_.Run(Milliseconds(100));
  Stop("127.0.0.1:1");
  cluster_.Set("m:1", {.cluster_id = 2});  // restored from a backup
  EXPECT_TRUE(Read(client).ok());
}

TEST_F(ReconnectTest, ASuggestedListIsCheckedAndNeverReplacesANewerOne) {
  wire::MemberListResponse members;
  cluster_.advertised = {"http://old:1"};
  const Client first = cluster_.NewClient({.endpoints = {"a:1"}});
  FollowCheckedMembers(first, [&members](const wire::MemberListResponse& now) { members = now; });
  cluster_.Run(Milliseconds(100));
  first.Close();
  const Client informed = Follower({.endpoints = {"a:1"}}, {"http://new:1"});
  Stop("a:1");
  const Client late = Follower({.endpoints = {"a:1"}}, {"http://new:1"});
  cluster_.Set("old:1", {.cluster_id = 2});
  Stop("new:1");
  SuggestMembers(informed, members);
  SuggestMembers(late, members);
  cluster_.Set("new:1", {});
  EXPECT_TRUE(Read(informed).ok());
  EXPECT_TRUE(absl::IsUnavailable(Read(late)));
  cluster_.Set("old:1", {});
  EXPECT_TRUE(Read(late).ok());
}

TEST_F(ReconnectTest, PlainMembersStayPlainDespiteTlsOptions) {
  const Client client = Follower({.endpoints = {"http://a:1"}, .tls = {.ca_file = "f"}},
                                 {"http://a:1", "http://b:1"});
  Stop("http://a:1");
  EXPECT_TRUE(Read(client).ok());
  EXPECT_THAT(cluster_.members, ElementsAre(Key("b:1"), Key("http://a:1")));
}

}  // namespace
}  // namespace conclave::core
