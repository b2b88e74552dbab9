// Dialogues with the gateway, over real sockets.
#include "server/gateway/json_socket.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fmt/format.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/gateway/gateway.h"
#include "server/gateway/web_socket_test_frames.h"
#include "server/http2/testing/server_test_fixture.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class JsonSocketTest : public ServerTest {
 protected:
  JsonSocketTest() {
    routes_ = GatewayRoutes();
    // Each message of a stream is answered with one that says how long it was.
    methods_.Add({.path = "/etcdserverpb.Watch/Watch",
                  .kind = MethodKind::kBidirectional,
                  .on_request = nullptr,
                  .on_start = [this](const CallRef& call) {
                    chats_.push_back(call);
                    call->SetHandler(std::make_unique<Counter>(this, call));
                  }});
    Add("/etcdserverpb.KV/Range", [](const CallRef& call, std::string_view) {
      etcdserverpb::RangeResponse response;
      response.set_count(5);
      call->Reply(response);
    });
  }
  struct Counter : StreamHandler {
    Counter(ServerTest* owner, CallRef its_call) : test(owner), call(std::move(its_call)) {}
    void OnMessage(std::string_view message) override {
      etcdserverpb::WatchResponse response;
      response.set_watch_id(static_cast<int64_t>(message.size()));
      call->Send(response);
    }
    void OnHalfClose() override { ADD_FAILURE() << "a socket may always say more"; }
    void OnClosed() override { call = nullptr; }
    ServerTest* test;
    CallRef call;
  };

  std::unique_ptr<RawClient> Open(std::string_view path, std::string_view headers = "") {
    auto client = std::make_unique<RawClient>(loop_.get(), Connect());
    client->Write(fmt::format(
        "GET {} HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n{}\r\n",
        path, headers));
    loop_.RunUntilQuiet();
    return client;
  }
  std::string Say(RawClient& client, std::string_view text) {
    client.TakeReceived();
    client.Write(MaskedFrame(WebSocketOpcode::kText, text));
    loop_.RunUntilQuiet();
    return client.TakeReceived();
  }
  static std::string Text(std::string_view text) {
    return WebSocketFrame(WebSocketOpcode::kText, text);
  }
};

TEST_F(JsonSocketTest, AWatchIsADialogue) {
  const auto client = Open("/v3/watch");
  EXPECT_THAT(client->received(),
              AllOf(StartsWith("HTTP/1.1 101 Switching Protocols\r\n"),
                    HasSubstr("Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n")));
  EXPECT_EQ(Say(*client, R"({"progress_request":{}})"), Text(R"({"result":{"watch_id":"2"}})"));
  EXPECT_EQ(Say(*client, R"({"create_request":{"key":"YQ=="}})"),
            Text(R"({"result":{"watch_id":"5"}})"));
  client->Write(MaskedFrame(WebSocketOpcode::kPing, "?"));
  loop_.RunUntilQuiet();
  EXPECT_EQ(client->TakeReceived(), WebSocketFrame(WebSocketOpcode::kPong, "?"));
  client->Write(MaskedFrame(WebSocketOpcode::kClose, ""));
  loop_.RunUntilQuiet();
  EXPECT_EQ(client->received(), WebSocketCloseFrame(WebSocketClose::kNormal));
  EXPECT_TRUE(client->disconnected());
  EXPECT_FALSE(chats_.at(0)->open());
}

TEST_F(JsonSocketTest, AUnaryCallIsAnsweredOnce) {
  const auto client = Open("/v3/kv/range");
  EXPECT_EQ(Say(*client, "{}"),
            Text(R"({"count":"5"})") + WebSocketCloseFrame(WebSocketClose::kNormal));
  EXPECT_TRUE(client->disconnected());
}

TEST_F(JsonSocketTest, ErrorsAreAnswersToo) {
  EXPECT_THAT(Say(*Open("/v3/nothing"), "{}"), HasSubstr(R"("message":"Not Found","code":5})"));
  EXPECT_THAT(Say(*Open("/v3/watch"), "{]"), HasSubstr(R"({"error":{"code":3,)"));
}

TEST_F(JsonSocketTest, TheTokenIsAProtocolOrACookie) {
  const auto by_protocol = Open("/v3/watch", "Sec-WebSocket-Protocol: Bearer, abc\r\n");
  EXPECT_THAT(by_protocol->received(), HasSubstr("Sec-WebSocket-Protocol: Bearer\r\n"));
  Say(*by_protocol, R"({"progress_request":{}})");
  EXPECT_EQ(chats_.at(0)->Metadata("authorization"), "abc");
  const auto by_cookie =
      Open("/v3/watch", "Sec-WebSocket-Protocol: Bearer, abc\r\nCookie: a=b; token=xyz\r\n");
  Say(*by_cookie, R"({"progress_request":{}})");
  EXPECT_EQ(chats_.at(1)->Metadata("authorization"), "xyz");
}

TEST_F(JsonSocketTest, AClientThatLeavesEndsItsCall) {
  auto client = Open("/v3/watch");
  Say(*client, R"({"progress_request":{}})");
  client.reset();
  loop_.RunUntilQuiet();
  loop_.Skip(Seconds(10));
  EXPECT_FALSE(chats_.at(0)->open());
}

TEST_F(JsonSocketTest, PartialAndUnreadMessagesCountAsRequestMemory) {
  const auto client = Open("/v3/watch");
  const std::string request = R"({"progress_request":{}})" + std::string(500'000, ' ');
  const std::string frame = MaskedFrame(WebSocketOpcode::kText, request);
  client->Write(frame.substr(0, 400'000));
  loop_.RunUntilQuiet();
  EXPECT_GE(memory_->stats().bytes, 399'000u);
  client->Write(frame.substr(400'000));
  loop_.RunUntilQuiet();
  EXPECT_EQ(memory_->stats().bytes, 0u);
  chats_.at(0)->PauseReading();
  loop_.RunUntilQuiet();
  Say(*client, request);
  EXPECT_GE(memory_->stats().bytes, 500'000u);
  chats_.at(0)->ResumeReading();
  loop_.RunUntilQuiet();
  EXPECT_EQ(memory_->stats().bytes, 0u);
}

TEST_F(JsonSocketTest, PagesOfOtherSitesGetNone) {
  EXPECT_THAT(Open("/v3/watch", "Origin: http://evil.example\r\n")->received(),
              StartsWith("HTTP/1.1 403 Forbidden\r\n"));
}

}  // namespace
}  // namespace conclave::server
