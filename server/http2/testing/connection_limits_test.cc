// What ends a connection: silence, noise, floods and impatience; and what must not.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "server/http2/protocol_sniffer.h"
#include "server/http2/testing/server_test_fixture.h"
#include "server/http2/testing/test_frames.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ConnectionLimitsTest = ServerTest;

constexpr uint32_t kEnhanceYourCalm = 11;  // RFC 9113 section 7

const std::string kSettings = WireFrame(FrameType::kSettings, 0, 0, "");

TEST_F(ConnectionLimitsTest, GarbageIsClosed) {
  RawClient client(loop_.get(), Connect());
  client.Write("\x16\x03\x01 this is no HTTP");
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client.disconnected());
  EXPECT_EQ(client.received(), "");
}

TEST_F(ConnectionLimitsTest, SilenceIsClosedAfterAWhile) {
  RawClient client(loop_.get(), Connect());
  loop_.Skip(http2_.first_byte_timeout - Seconds(1));
  EXPECT_FALSE(client.disconnected());
  loop_.Skip(Seconds(2));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, HalfAPrefaceIsClosedAfterAWhile) {
  RawClient client(loop_.get(), Connect());
  client.Write(kHttp2Preface.substr(0, 10));
  loop_.Skip(http2_.first_byte_timeout + Seconds(1));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, APrefaceWithoutSettingsIsClosedAfterAWhile) {
  RawClient client(loop_.get(), Connect());
  client.Write(kHttp2Preface);
  client.Write(kSettings.substr(0, 8));
  loop_.RunUntilQuiet();
  loop_.Skip(http2_.handshake_timeout + Seconds(1));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, ThePrefaceMayBeCutAnywhere) {
  for (size_t cut = 1; cut < kHttp2Preface.size(); ++cut) {
    RawClient client(loop_.get(), Connect());
    client.Write(kHttp2Preface.substr(0, cut));
    loop_->RunTurn(Duration::zero());
    loop_->RunTurn(Duration::zero());
    EXPECT_EQ(client.received(), "");
    client.Write(kHttp2Preface.substr(cut));
    client.Write(kSettings);
    ASSERT_TRUE(loop_.RunUntil([&] { return !client.received().empty(); })) << cut;
    EXPECT_EQ(client.received()[3], 4) << "the server's settings";
  }
}

TEST_F(ConnectionLimitsTest, HalfAFrameAndThenSilenceIsClosed) {
  RawClient client(loop_.get(), Connect());
  client.Write(std::string(kHttp2Preface) + kSettings +
               WireFrame(FrameType::kPing, 0, 0, "12345678").substr(0, 12));
  loop_.RunUntilQuiet();
  loop_.Skip(http2_.partial_frame_timeout - Seconds(1));
  EXPECT_FALSE(client.disconnected());
  loop_.Skip(Seconds(2));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, AnIdleConnectionStaysAndIsProbed) {
  auto client = NewClient();
  loop_.RunUntilQuiet();
  for (int i = 0; i < 3; ++i) loop_.Skip(http2_.keepalive_interval);
  EXPECT_FALSE(client->disconnected()) << "nghttp2 answers the pings";
}

TEST_F(ConnectionLimitsTest, AClientThatDoesNotAnswerAProbeIsClosed) {
  RawClient client(loop_.get(), Connect());
  client.Write(std::string(kHttp2Preface) + kSettings +
               WireFrame(FrameType::kSettings, kFlagAck, 0, ""));
  loop_.RunUntilQuiet();
  client.TakeReceived();
  loop_.Skip(http2_.keepalive_interval);
  ASSERT_EQ(client.received().size(), 9u + 8u);
  EXPECT_EQ(client.received()[3], 6) << "a ping";
  loop_.Skip(http2_.keepalive_timeout);
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, TooManyPingsAreToldSo) {
  auto client = NewClient();
  client->Open(kChat);
  loop_.RunUntilQuiet();
  for (int i = 0; i < 3; ++i) {
    client->Ping();
    loop_.Skip(Seconds(1));
  }
  EXPECT_EQ(client->ping_acks(), 3u);
  EXPECT_FALSE(client->goaway().has_value());
  client->Ping();
  loop_.RunUntilQuiet();
  EXPECT_EQ(client->goaway(), kEnhanceYourCalm);
  EXPECT_EQ(client->goaway_text(), "too_many_pings");
  EXPECT_TRUE(client->disconnected());
  EXPECT_EQ(closed_, 1);
}

TEST_F(ConnectionLimitsTest, PingsEveryFiveSecondsAreFine) {
  auto client = NewClient();
  client->Open(kChat);
  for (int i = 0; i < 20; ++i) {
    client->Ping();
    loop_.Skip(Seconds(5));
  }
  EXPECT_EQ(client->ping_acks(), 20u);
  EXPECT_FALSE(client->goaway().has_value());
}

TEST_F(ConnectionLimitsTest, PingsAmongCallsAreFine) {
  auto client = NewClient();
  for (int i = 0; i < 50; ++i) {
    client->Ping();
    const int32_t id = client->Call(kEcho, "x");
    ASSERT_TRUE(RunUntilClosed(*client, id));
  }
  EXPECT_FALSE(client->goaway().has_value());
}

TEST_F(ConnectionLimitsTest, APingForEachResponseIsNoFlood) {
  http2_.flood_pings_max = 5;
  auto client = NewClient();
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(RunUntilClosed(*client, client->Call(kEcho, "x")));
    client->Ping();
  }
  EXPECT_FALSE(client->goaway().has_value());
}

TEST_F(ConnectionLimitsTest, FloodsAreToldToCalmDown) {
  http2_.flood_settings_max = 50;
  RawClient client(loop_.get(), Connect());
  client.Write(kHttp2Preface);
  for (int i = 0; i < 60; ++i) client.Write(kSettings);
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client.received().ends_with("too many control frames"));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(ConnectionLimitsTest, RapidResetsEndTheConnection) {
  http2_.flood_resets_max = 100;
  auto client = NewClient();
  for (int i = 0; i < 200 && !client->disconnected(); ++i) {
    client->Reset(client->Open(kChat));
    loop_->RunTurn(Duration::zero());
  }
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client->disconnected());
  EXPECT_LE(chats_.size(), 102u);
  EXPECT_EQ(closed_, static_cast<int>(chats_.size()));
}

TEST_F(ConnectionLimitsTest, ManyCancelledCallsAreNoFlood) {
  auto client = NewClient();
  for (int i = 0; i < 3000; ++i) client->Reset(client->Open(kChat));
  loop_.RunUntilQuiet();
  const int32_t id = client->Call(kEcho, "well");
  ASSERT_TRUE(RunUntilClosed(*client, id));
  EXPECT_THAT(client->call(id).Messages(), ElementsAre("well"));
}

TEST_F(ConnectionLimitsTest, TooManyHeadersEndTheStreamOnly) {
  http2_.header_list_bytes_max = 1000;
  auto client = NewClient();
  const int32_t big = client->Open(kChat, {{"token", std::string(2000, 'x')}});
  ASSERT_TRUE(RunUntilClosed(*client, big));
  EXPECT_EQ(client->call(big).error_code, kEnhanceYourCalm);
  EXPECT_THAT(chats_, IsEmpty());
  const int32_t id = client->Call(kEcho, "x");
  ASSERT_TRUE(RunUntilClosed(*client, id));
  EXPECT_EQ(client->call(id).status(), 0);
}

TEST_F(ConnectionLimitsTest, StreamsBeyondTheLimitWait) {
  http2_.concurrent_streams_max = 3;
  auto client = NewClient();
  loop_.RunUntilQuiet();  // the client knows the limit now
  for (int i = 0; i < 5; ++i) client->Call(kHold, "x");
  loop_.RunUntilQuiet();
  ASSERT_EQ(held_.size(), 3u);
  held_[0]->Finish(absl::OkStatus());
  loop_.RunUntilQuiet();
  EXPECT_EQ(held_.size(), 4u);
}

TEST_F(ConnectionLimitsTest, AnAddressWithoutMethodsRefusesHttp2) {
  ServerContext context;
  context.loop = loop_.get();
  Http2Server server(context);
  server_ = &server;
  auto client = NewClient();
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client->disconnected());
}

// Whoever lets connections lie about takes none from those who store what others write.
TEST_F(ConnectionLimitsTest, WhoIsOneTooManyWaitsUntilAnotherLeaves) {
  std::vector<std::string> lines;
  ConnectionLimit limit(2, "raise it", [&](std::string_view line) { lines.emplace_back(line); });
  ServerContext context;
  context.loop = loop_.get();
  context.methods = &methods_;
  context.connections = &limit;
  Http2Server server(context);
  ASSERT_TRUE(server.Listen(*SocketAddress::FromIp("127.0.0.1", 0)).ok());
  const SocketAddress address = server.addresses().front();
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < 5; ++i) {
    ScopedFd socket(::socket(AF_INET, SOCK_STREAM, 0));
    const auto size = static_cast<socklen_t>(address.kernel_size());
    ASSERT_EQ(::connect(socket.get(), address.kernel(), size), 0) << "the kernel takes it";
    ASSERT_EQ(::fcntl(socket.get(), F_SETFL, O_NONBLOCK), 0);
    clients.push_back(
        std::make_unique<TestClient>(loop_.get(), std::move(socket), TestClient::Options()));
  }
  loop_.Skip(Seconds(1));
  EXPECT_EQ(server.connection_count(), 2u);
  EXPECT_THAT(lines, ElementsAre(HasSubstr("the limit of 2 connections")));
  clients.erase(clients.begin(), clients.begin() + 2);
  loop_.Skip(Seconds(1));
  EXPECT_EQ(server.connection_count(), 2u) << "the next two";
  clients.clear();
  loop_.Skip(Seconds(1));
  EXPECT_EQ(limit.open(), 0u);
}

}  // namespace
}  // namespace conclave::server
