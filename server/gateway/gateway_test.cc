// The gateway over real sockets, with methods that answer as the test wants.
#include "server/gateway/gateway.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fmt/format.h"
#include "kvstore/proto/election.pb.h"
#include "kvstore/proto/lock.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "nlohmann/json.hpp"
#include "server/http2/testing/server_test_fixture.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class GatewayTest : public ServerTest {
 protected:
  GatewayTest() {
    routes_ = GatewayRoutes();
    // Answers when the test says so.
    Add("/etcdserverpb.KV/Range", [this](const CallRef& call, std::string_view request) {
      requests_.emplace_back(request);
      held_.push_back(call);
    });
    Add("/etcdserverpb.KV/Put", [](const CallRef& call, std::string_view bytes) {
      etcdserverpb::PutRequest request;
      ASSERT_TRUE(request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
      if (request.key().empty()) {
        return call->Finish(absl::InvalidArgumentError("etcdserver: key is not provided"));
      }
      etcdserverpb::PutResponse response;
      response.mutable_header()->set_revision(5);
      response.mutable_prev_kv()->set_key(request.key());
      call->Reply(response);
    });
    methods_.Add({.path = "/etcdserverpb.Watch/Watch",
                  .kind = MethodKind::kBidirectional,
                  .on_request = nullptr,
                  .on_start = [this](const CallRef& call) {
                    chats_.push_back(call);
                    call->SetHandler(std::make_unique<Watcher>(this, call));
                  }});
  }

  // Notes what comes, and goes on after the client's last request.
  struct Watcher : StreamHandler {
    Watcher(GatewayTest* owner, CallRef its_call) : test(owner), call(std::move(its_call)) {}
    void OnMessage(std::string_view message) override { test->requests_.emplace_back(message); }
    void OnHalfClose() override { ++test->half_closed_; }
    void OnWritable() override { ++test->writable_; }
    void OnClosed() override { ++test->closed_; }
    GatewayTest* test;
    CallRef call;
  };

  static std::string Post(std::string_view path, std::string_view body,
                          std::string_view headers = "") {
    return fmt::format("POST {} HTTP/1.1\r\nHost: a\r\n{}Content-Length: {}\r\n\r\n{}", path,
                       headers, body.size(), body);
  }
  std::string Ask(std::string_view request) {
    RawClient client(loop_.get(), Connect());
    client.Write(request);
    loop_.RunUntilQuiet();
    return client.TakeReceived();
  }
  static std::string Event(int64_t id) {
    etcdserverpb::WatchResponse response;
    response.set_watch_id(id);
    return response.SerializeAsString();
  }

  std::vector<std::string> requests_;
  int half_closed_ = 0;
};

TEST_F(GatewayTest, AnswersACall) {
  EXPECT_EQ(Ask(Post("/v3/kv/put", R"({"key":"Zm9v","value":"YmFy"})")),
            "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
            "Grpc-Metadata-Content-Type: application/grpc\r\nContent-Length: 52\r\n\r\n"
            R"({"header":{"revision":"5"},"prev_kv":{"key":"Zm9v"}})"
            "");
  EXPECT_THAT(Ask(Post("/v3beta/kv/put", R"({"key":"Zm9v"} and more)")), HasSubstr("200 OK"));
  EXPECT_EQ(observer_.started, 2);
  EXPECT_THAT(observer_.handled,
              ElementsAre(std::pair("/etcdserverpb.KV/Put", absl::StatusCode::kOk),
                          std::pair("/etcdserverpb.KV/Put", absl::StatusCode::kOk)));
}

TEST_F(GatewayTest, AnEmptyBodyIsAnEmptyRequest) {
  for (const char* body : {"", "{}", "\n"}) {
    EXPECT_THAT(Ask(Post("/v3/kv/put", body)),
                AllOf(StartsWith("HTTP/1.1 400 Bad Request\r\n"),
                      EndsWith(R"({"error":"etcdserver: key is not provided",)"
                               R"("message":"etcdserver: key is not provided","code":3})")));
  }
}

TEST_F(GatewayTest, RefusesWhatIsNoCall) {
  const struct {
    std::string request;
    const char* status;
    const char* code;
  } cases[] = {
      {Post("/v3/kv/put", "{key"), "400 Bad Request", "\"code\":3}"},
      {Post("/v3/kv/put", R"({"key":"!"})"), "400 Bad Request", "\"code\":3}"},
      {Post("/v3/kv/put", "{}", "Grpc-Timeout: zz\r\n"), "400 Bad Request", "\"code\":3}"},
      {Post("/v3/kv/put/", "{}"), "404 Not Found", "\"code\":5}"},
      {Post("/v3/nothing", "{}"), "404 Not Found", "\"code\":5}"},
      {Post("/v3/lease/grant", "{}"), "501 Not Implemented", "\"code\":12}"},
      {"GET /v3/kv/put HTTP/1.1\r\nHost: a\r\n\r\n", "501 Not Implemented", "\"code\":12}"},
      {"GET /v3 HTTP/1.1\r\nHost: a\r\n\r\n", "307 Temporary Redirect", ""},
      {Post("/v3/watch", ""), "400 Bad Request", "\"error\":{\"code\":3"},
      {Post("/v3/watch", "{]"), "400 Bad Request", "\"error\":{\"code\":3"},
  };
  for (const auto& c : cases) {
    EXPECT_THAT(Ask(c.request),
                AllOf(StartsWith(std::string("HTTP/1.1 ") + c.status), HasSubstr(c.code)))
        << c.request;
  }
  EXPECT_TRUE(requests_.empty());
}

TEST_F(GatewayTest, ARequestThatIsLongerThanGrpcsMayBeIsRefused) {
  http2_.receive_message_bytes_max = 1000;
  EXPECT_THAT(Ask(Post("/v3/kv/put", R"({"key":")" + std::string(2000, 'Y') + R"("})")),
              AllOf(StartsWith("HTTP/1.1 429 "), HasSubstr("received message larger than max")));
}

TEST_F(GatewayTest, HeadersBecomeMetadata) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}",
                    "Authorization: Bearer abc\r\nGrpc-Metadata-HasLeader: true\r\n"
                    "token: not this one\r\nAccept: */*\r\n"));
  loop_.RunUntilQuiet();
  const CallRef& call = held_.at(0);
  EXPECT_EQ(call->Metadata("authorization"), "Bearer abc");
  EXPECT_EQ(call->Metadata("hasleader"), "true");
  EXPECT_EQ(call->Metadata("token"), std::nullopt);
  EXPECT_EQ(call->Metadata("grpcgateway-accept"), "*/*");
}

TEST_F(GatewayTest, EndsACallAtItsDeadline) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}", "Grpc-Timeout: 5S\r\n"));
  loop_.RunUntilQuiet();
  EXPECT_TRUE(held_.at(0)->open());
  loop_.Skip(Seconds(6));
  EXPECT_FALSE(held_.at(0)->open());
  EXPECT_THAT(client.received(), StartsWith("HTTP/1.1 504 Gateway Timeout\r\n"));
}

TEST_F(GatewayTest, AClientThatLeavesEndsItsCall) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}"));
  loop_.RunUntilQuiet();
  EndOutput(client.socket());
  loop_.RunUntilQuiet();
  EXPECT_TRUE(held_.at(0)->open()) << "it may still wait for its answer";
  loop_.Skip(Seconds(2));
  EXPECT_FALSE(held_.at(0)->open());
  EXPECT_EQ(observer_.handled.at(0).second, absl::StatusCode::kCancelled);
  held_.at(0)->SendBytes("too late");
  held_.at(0)->Finish(absl::OkStatus());
}

TEST_F(GatewayTest, AStreamIsALineForEachMessage) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/watch", R"({"create_request":{"key":"YQ=="}}{"progress_request":{}})"));
  loop_.RunUntilQuiet();
  EXPECT_EQ(requests_.size(), 2u);
  EXPECT_EQ(half_closed_, 1);
  EXPECT_EQ(client.received(), "");
  chats_.at(0)->SendBytes(Event(1));
  loop_.RunUntilQuiet();
  EXPECT_THAT(client.TakeReceived(),
              AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), HasSubstr("Transfer-Encoding: chunked\r\n"),
                    EndsWith("\r\n\r\n1c\r\n{\"result\":{\"watch_id\":\"1\"}}\n\r\n")));
  chats_.at(0)->SendBytes(Event(0));
  chats_.at(0)->Finish(absl::UnavailableError("etcdserver: no leader"));
  loop_.RunUntilQuiet();
  EXPECT_THAT(client.TakeReceived(),
              AllOf(StartsWith("e\r\n{\"result\":{}}\n\r\n"),
                    HasSubstr("{\"error\":{\"code\":14,\"message\":\"etcdserver: no leader\""),
                    EndsWith("}}\n\r\n0\r\n\r\n")));
  EXPECT_EQ(closed_, 1);
  EXPECT_FALSE(client.disconnected()) << "keep-alive";
}

TEST_F(GatewayTest, AnErrorBeforeTheFirstMessageIsAStatus) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/watch", "{}"));
  loop_.RunUntilQuiet();
  chats_.at(0)->Finish(absl::UnauthenticatedError("etcdserver: invalid auth token"));
  loop_.RunUntilQuiet();
  EXPECT_THAT(client.received(),
              AllOf(StartsWith("HTTP/1.1 401 Unauthorized\r\n"),
                    HasSubstr("WWW-Authenticate: etcdserver: invalid auth token\r\n"),
                    HasSubstr("{\"error\":{\"code\":16,")));
}

TEST_F(GatewayTest, AStreamOfManyRequestsHeedsAPause) {
  std::string body;
  for (int i = 0; i < 1000; ++i) body += R"({"progress_request":{}} )";
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/watch", body));
  ASSERT_TRUE(loop_.RunUntil([&] { return !requests_.empty(); }));
  loop_.RunUntilQuiet();
  EXPECT_EQ(requests_.size(), 1000u);
  EXPECT_EQ(half_closed_, 1);
}

TEST_F(GatewayTest, OfALongAnswerOnlyAPartExists) {
  etcdserverpb::RangeResponse response;
  response.mutable_header()->set_revision(5);
  for (int i = 0; i < 8000; ++i) response.add_kvs()->set_value(std::string(1000, 'x'));
  response.set_count(8000);
  const std::string bytes = response.SerializeAsString();
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}"));
  client.StopReading();
  loop_.RunUntilQuiet();
  const CallRef call = held_.at(0);
  call->BeginMessage(bytes.size());
  size_t sent = 0;
  const auto send = [&] {
    while (call->Writable() && sent < bytes.size()) {
      call->SendPart(bytes.substr(sent, 64 << 10));
      sent += std::min(bytes.size() - sent, size_t{64 << 10});
      loop_.RunUntilQuiet();
    }
  };
  send();
  EXPECT_LT(sent, size_t{4 << 20}) << "the client does not read";
  client.ReadOn();
  EXPECT_TRUE(loop_.RunUntil([&] {
    send();
    return sent == bytes.size();
  }));
  call->Finish(absl::OkStatus());
  EXPECT_TRUE(loop_.RunUntil([&] { return client.received().ends_with("\r\n0\r\n\r\n"); }));
  EXPECT_THAT(client.received().substr(0, 100), StartsWith("HTTP/1.1 200 OK\r\n"));
}

TEST_F(GatewayTest, AnAnswerThatComesAtOnceIsWrittenInManyTurns) {
  etcdserverpb::RangeResponse response;
  for (int i = 0; i < 4000; ++i) response.add_kvs()->set_value(std::string(1000, 'x'));
  const std::string bytes = response.SerializeAsString();
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}"));
  loop_.RunUntilQuiet();
  const CallRef call = held_.at(0);
  call->BeginMessage(bytes.size());
  call->SendPart(bytes);
  call->Finish(absl::OkStatus());
  EXPECT_GT(call->queued_bytes(), bytes.size() / 2) << "its memory is in use";
  ASSERT_TRUE(loop_.RunUntil([&] { return client.received().ends_with("]}\r\n0\r\n\r\n"); }));
  EXPECT_GT(client.received().size(), bytes.size() / 3 * 4);
  loop_.RunUntilQuiet();
  EXPECT_EQ(call->queued_bytes(), 0u);
  EXPECT_FALSE(client.disconnected()) << "keep-alive";
}

TEST_F(GatewayTest, AnAnswerThatBreaksOffIsSeenToDoSo) {
  RawClient client(loop_.get(), Connect());
  client.Write(Post("/v3/kv/range", "{}"));
  loop_.RunUntilQuiet();
  etcdserverpb::RangeResponse part;
  for (int i = 0; i < 400; ++i) part.add_kvs()->set_value(std::string(1000, 'x'));
  held_.at(0)->BeginMessage(1 << 20);
  held_.at(0)->SendPart(part.SerializeAsString());
  held_.at(0)->Finish(absl::UnavailableError("lost"));
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client.disconnected());
  EXPECT_THAT(client.received(),
              AllOf(StartsWith("HTTP/1.1 200 OK\r\n"), Not(EndsWith("0\r\n\r\n"))));
}

TEST_F(GatewayTest, Http10GetsAStreamWithoutChunks) {
  RawClient client(loop_.get(), Connect());
  client.Write("POST /v3/watch HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}");
  loop_.RunUntilQuiet();
  chats_.at(0)->SendBytes(Event(1));
  chats_.at(0)->Finish(absl::OkStatus());
  loop_.RunUntilQuiet();
  EXPECT_THAT(client.received(),
              AllOf(Not(HasSubstr("chunked")), HasSubstr("Connection: close\r\n"),
                    EndsWith("\r\n\r\n{\"result\":{\"watch_id\":\"1\"}}\n")));
  EXPECT_TRUE(client.disconnected());
}

TEST_F(GatewayTest, PagesOfOtherSitesAreRefused) {
  EXPECT_THAT(Ask(Post("/v3/kv/put", R"({"key":"YQ=="})", "Origin: http://evil.example\r\n")),
              StartsWith("HTTP/1.1 403 Forbidden\r\n"));
  EXPECT_EQ(observer_.started, 0);
}

TEST(GatewayMethodsTest, EachHasItsMessages) {
  // So that their files are part of this program.
  EXPECT_EQ(v3lockpb::LockRequest().ByteSizeLong() + v3electionpb::LeaderRequest().ByteSizeLong(),
            0u);
  for (const char* path : {"/v3/kv/range", "/v3/lease/revoke", "/v3/kv/lease/revoke",
                           "/v3/lock/lock", "/v3/maintenance/snapshot", "/v3/election/observe"}) {
    const GatewayMethod* const method = FindGatewayMethod(path);
    ASSERT_NE(method, nullptr) << path;
    EXPECT_FALSE(method->request_type.empty()) << path;
  }
  EXPECT_EQ(FindGatewayMethod("/v3/kv/range")->path, "/etcdserverpb.KV/Range");
  EXPECT_EQ(FindGatewayMethod("/v3/kv"), nullptr);
  EXPECT_EQ(FindGatewayMethod("/v4/kv/range"), nullptr);
}

}  // namespace
}  // namespace conclave::server
