// How connections come up, fail, get lost and end.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <functional>

#include "base/text.h"
#include "client/transport/silent_port.h"
#include "client/transport/testing/generic_test_server.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

using testing::HasSubstr;

std::string TextOf(const absl::Status& status) { return std::string(MessageOf(status)); }

TEST(GrpcConnectionTest, TellsThatNobodyListens) {
  const SilentPort port(/*listens=*/false);
  TransportForTest client;
  const Happening down = client.ConnectAndWait(port.endpoint());
  EXPECT_EQ(down.status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(TextOf(down.status), HasSubstr("cannot connect to " + port.endpoint()));
  EXPECT_THAT(TextOf(down.status), HasSubstr("Connection refused"));

  client.Begin({.method = "/test/Echo"});
  const Happening end = client.Next();
  EXPECT_EQ(end.status.code(), absl::StatusCode::kUnavailable);
  EXPECT_TRUE(end.never_left);
}

TEST(GrpcConnectionTest, GivesUpAServerThatSaysNothing) {
  const SilentPort port(/*listens=*/true);
  TransportForTest client({.connect_limit = Seconds(2)});
  client.Connect(port.endpoint());
  const Happening down = client.Next();
  EXPECT_EQ(down.what, "down");
  EXPECT_EQ(down.status.code(), absl::StatusCode::kUnavailable);
}

TEST(GrpcConnectionTest, TellsThatItIsLost) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Silence", .more = true});
  for (int look = 0; look < 600 && server.silent_calls() == 0; ++look) {
    ASSERT_EQ(client.Next(std::chrono::milliseconds(100)).what, "nothing");
  }
  ASSERT_EQ(server.silent_calls(), 1);
  server.Stop();
  std::vector<std::string> told;
  for (int i = 0; i < 2; ++i) {
    const Happening happening = client.Next();
    told.push_back(happening.what);
    EXPECT_FALSE(happening.status.ok());
    EXPECT_FALSE(happening.never_left);
  }
  EXPECT_THAT(told, testing::UnorderedElementsAre("end", "down"));
  client.Begin({.method = "/test/Echo"});
  EXPECT_TRUE(client.Next().never_left);
}

TEST(GrpcConnectionTest, NamesWhatIsWrongForGood) {
  const auto connect = [](const std::string& endpoint, const TlsOptions& tls) {
    TransportForTest client({.tls = tls});
    return client.ConnectAndWait(endpoint).status;
  };
  EXPECT_EQ(connect("db1", {}).code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(TextOf(connect("db1", {})), HasSubstr("db1"));
  const absl::Status half = connect("https://127.0.0.1:1", {"", "/nowhere/a.pem", "", ""});
  EXPECT_EQ(half.code(), absl::StatusCode::kInvalidArgument);
  const absl::Status missing = connect("https://127.0.0.1:1", {"/nowhere/ca.pem", "", "", ""});
  EXPECT_EQ(missing.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(TextOf(missing), HasSubstr("/nowhere/ca.pem: No such file"));
  const absl::Status no_pem = connect("https://127.0.0.1:1", {"/proc/self/stat", "", "", ""});
  EXPECT_EQ(no_pem.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(TextOf(no_pem), HasSubstr("/proc/self/stat"));
}

TEST(GrpcConnectionTest, ReachesUnixSocketsNamesAndIpv6) {
  const std::string path = testing::TempDir() + "/transport_test." + std::to_string(getpid());
  {
    const GenericTestServer server("unix:" + path);
    TransportForTest client;
    ASSERT_EQ(client.ConnectAndWait("unix://" + path).what, "up");
    client.Begin({.method = "/test/Echo", .message = "hello"});
    EXPECT_EQ(client.Next().message, "hello");
  }
  {
    const GenericTestServer server;
    TransportForTest client;
    EXPECT_EQ(client.ConnectAndWait("localhost:" + std::to_string(server.port())).what, "up");
  }
  // An IPv4-mapped address works on a machine without IPv6 too.
  const GenericTestServer server;
  TransportForTest client;
  EXPECT_EQ(client.ConnectAndWait("[::ffff:127.0.0.1]:" + std::to_string(server.port())).what,
            "up");
}

// Needs the IPv6 loopback address, which many containers lack.
TEST(GrpcConnectionFull, ReachesIpv6Loopback) {
  const GenericTestServer server("[::1]:0");
  if (server.port() == 0) GTEST_SKIP() << "no IPv6 here";
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait("[::1]:" + std::to_string(server.port())).what, "up");
  client.Begin({.method = "/test/Echo", .message = "hello"});
  EXPECT_EQ(client.Next().message, "hello");
}

// Each event may destroy all that there is.
TEST(GrpcConnectionTest, EndsWithinItsOwnEvents) {
  GenericTestServer server;
  const SilentPort nobody(/*listens=*/false);
  for (const std::string last : {"up", "down", "message", "end"}) {
    std::function<void()> connect;
    TransportForTest client;
    const auto end_at = [&](const std::string& now) {
      if (now != last) return;
      client.call().reset();
      client.connection().reset();
      client.transport().reset();
      client.Tell({last});
    };
    connect = [&] {
      client.connection() = client.transport()->Connect(
          last == "down" ? nobody.endpoint() : server.endpoint(), [&](const absl::Status& state) {
            if (!state.ok() && last != "down") return connect();  // timed out on a slow machine
            if (last == "message" || last == "end") {
              client.call() = client.connection()->Begin(
                  {.method = "/test/Echo"},
                  {.message = [&](const std::string&) { end_at("message"); },
                   .end = [&](const CallEnd&) { end_at("end"); }});
            }
            end_at(state.ok() ? "up" : "down");
          });
    };
    client.OnLane(connect);
    EXPECT_EQ(client.Next().what, last);
    EXPECT_EQ(client.Next(std::chrono::milliseconds(50)).what, "nothing");
  }
}

TEST(GrpcConnectionTest, EndsAtAnyTime) {
  GenericTestServer server;
  const SilentPort silent(/*listens=*/true);
  for (int round = 0; round < 40; ++round) {
    TransportForTest client;
    if (round % 10 < 3) {
      client.Connect(round % 10 == 0 ? silent.endpoint() : server.endpoint());
      continue;
    }
    ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
    std::vector<std::unique_ptr<TransportCall>> calls;
    client.OnLane([&] {
      for (const char* method : {"/test/Echo", "/test/Silence", "/test/Refuse"}) {
        calls.push_back(client.connection()->Begin({.method = method, .more = round % 2 == 0},
                                                   client.Events()));
      }
    });
    if (round % 10 > 5) {
      EXPECT_NE(client.Next().what, "nothing");
    }
    client.OnLane([&] { calls.clear(); });
  }
}

}  // namespace
}  // namespace conclave::core
