#include "client/transport/grpc_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/posix_executor.h"
#include "client/transport/grpc_channel.h"
#include "client/transport/testing/generic_test_server.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

constexpr std::size_t kLongMessage = 9 << 20;  // more than grpc++ takes by itself

TEST(GrpcTransportTest, CarriesAUnaryCall) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  for (const std::string& text :
       {std::string("hello"), std::string(), std::string(kLongMessage, 'x')}) {
    for (const bool unary : {false, true}) {
      client.Begin({.method = "/test/Echo", .message = text, .unary = unary});
      const Happening answer = client.Next();
      EXPECT_EQ(answer.what, "message");
      EXPECT_TRUE(answer.message == text) << text.size();  // EXPECT_EQ prints megabytes
      const Happening end = client.Next();
      EXPECT_EQ(end.what, "end");
      EXPECT_EQ(end.status, absl::OkStatus());
    }
  }
}

TEST(GrpcTransportTest, SendsLargeRequestsOverASecondConnection) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  const std::string main = client.Ask("/test/Peer");
  EXPECT_EQ(client.Ask("/test/Peer", std::string(kBulkRequestBytes, 'x')), main);
  const std::string bulk = client.Ask("/test/Peer", std::string(kBulkRequestBytes + 1, 'x'));
  EXPECT_THAT(bulk, testing::HasSubstr("127.0.0.1"));
  EXPECT_NE(bulk, main);
}

// A contended lock does this with its watches.
TEST(GrpcTransportTest, StartsAndCancelsManyStreams) {
  constexpr int kRounds = 20;
  constexpr int kCalls = 32;
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  const std::string peer = client.Ask("/test/Peer");
  std::vector<std::unique_ptr<TransportCall>> calls;
  for (int round = 0; round < kRounds; ++round) {
    client.OnLane([&] {
      calls.clear();
      for (int i = 0; i < kCalls; ++i) {
        const bool unary = i % 4 == 0;
        auto call = client.connection()->Begin(
            {.method = "/test/Silence", .more = !unary, .unary = unary}, client.Events());
        if (!unary) call->Send("second");
        if (i % 3 != 0) calls.push_back(std::move(call));
      }
    });
  }
  client.OnLane([&] { calls.clear(); });
  // The server sees a call that was sent before this one, or never.
  EXPECT_EQ(client.Ask("/test/Peer"), peer);
  EXPECT_TRUE(Eventually([&] {
    return server.silent_calls() > 0 && server.cancelled_calls() == server.silent_calls();
  }));
}

TEST(GrpcTransportTest, WorksOnAnotherExecutor) {
  GenericTestServer server;
  std::promise<std::string> result;
  std::string answers;
  std::unique_ptr<Transport> transport;
  std::unique_ptr<Connection> connection;
  std::unique_ptr<TransportCall> call;
  const auto on_message = [&](const std::string& message) {
    answers += message;
    if (message == "a") return call->ReadNext();
    transport.reset();
    call.reset();
    connection.reset();
    result.set_value(answers);
  };
  std::function<void()> connect = [&] {
    connection = transport->Connect(server.endpoint(), [&](const absl::Status& state) {
      if (!state.ok()) return connect();  // timed out on a slow machine
      call = connection->Begin({.method = "/test/Echo", .message = "a", .more = true},
                               {.message = on_message, .end = [](const CallEnd&) { FAIL(); }});
      call->Send("b");
    });
  };
  PosixExecutor lane("client");
  transport = MakeGrpcTransport(&lane, {});
  lane.Post(connect);
  EXPECT_EQ(result.get_future().get(), "ab");
}

TEST(GrpcTransportTest, CarriesStreamsBothWays) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Echo", .message = "0", .more = true});
  for (int i = 1; i < 100; ++i) client.Send(std::to_string(i));
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(client.Next().message, std::to_string(i));
    if (i == 50) {
      EXPECT_EQ(client.Next(std::chrono::milliseconds(100)).what, "nothing");
    }
    client.ReadNext();
  }
  EXPECT_EQ(client.Next(std::chrono::milliseconds(100)).what, "nothing");
}

TEST(GrpcTransportTest, CarriesMetadataAndErrors) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Refuse", .metadata = {{"why", "it rains"}}});
  Happening end = client.Next();
  EXPECT_EQ(end.status, absl::FailedPreconditionError("it rains"));
  EXPECT_FALSE(end.never_left);
  client.Begin({.method = "/test/Nothing"});
  end = client.Next();
  EXPECT_EQ(end.status.code(), absl::StatusCode::kUnimplemented);
}

// grpc++ would end the process.
TEST(GrpcTransportTest, RefusesWhatCannotBeSent) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  const CallStart wrong[] = {
      {.method = "test/Echo"},
      {.method = "/test/Echo\n"},
      {.method = "/test/Echo", .metadata = {{"Upper", "a"}}},
      {.method = "/test/Echo", .metadata = {{"", "a"}}},
      {.method = "/test/Echo", .metadata = {{"token", "a\nb"}}},
  };
  for (const CallStart& start : wrong) {
    client.Begin(start);
    const Happening end = client.Next();
    EXPECT_EQ(end.what, "end");
    EXPECT_EQ(end.status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_TRUE(end.never_left);
  }
  client.Begin({.method = "/test/Echo", .message = "still up"});
  EXPECT_EQ(client.Next().message, "still up");
}

// A server that sends while nobody reads is held up.
TEST(GrpcTransportTest, ReadsOnlyWhatIsWanted) {
  GenericTestServer server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Flood"});
  EXPECT_EQ(client.Next().message.size(), kFloodMessageBytes);
  int sent = -1;
  while (sent != server.flooded()) {
    sent = server.flooded();
    EXPECT_EQ(client.Next(std::chrono::milliseconds(500)).what, "nothing");
  }
  EXPECT_LT(sent, kFloodMessages / 2);
  for (int i = 1; i < kFloodMessages; ++i) {
    client.ReadNext();
    ASSERT_EQ(client.Next().message.size(), kFloodMessageBytes);
  }
  EXPECT_EQ(client.Next().status, absl::OkStatus());
}

}  // namespace
}  // namespace conclave::core
