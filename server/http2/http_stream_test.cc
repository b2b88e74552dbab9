#include "server/http2/http_stream.h"

#include <gtest/gtest.h>

#include "server/http2/frame.h"
#include "server/http2/http_response_writer.h"
#include "server/http2/testing/server_test_fixture.h"

namespace conclave::server {
namespace {

class HttpStreamTest : public ServerTest {
 protected:
  struct Events : HttpResponseListener {
    void OnWritable() override { ++writable; }
    void OnClosed() override { ++closed; }
    int writable = 0;
    int closed = 0;
  };

  HttpStreamTest() {
    routes_.push_back({.method = "",
                       .path = "/echo/",
                       .handler = [](const HttpRequest& request, const HttpRespond& respond) {
                         respond({.code = 409,
                                  .body = request.method + " " + request.path + " " +
                                          request.query + " " + request.body,
                                  .headers = {{"X-Seen", std::string(request.Header("x-sent"))}}});
                       }});
    routes_.push_back({.method = "",
                       .path = "/stream",
                       .serve = [this](const ServerContext&, const HttpRequest&,
                                       const std::shared_ptr<HttpResponseWriter>& response) {
                         response->SetListener(events_);
                         stream_ = response;
                       }});
  }

  static int32_t Request(TestClient& client, const std::string& method, std::string_view path,
                         std::string_view body = "", std::string_view header = "value") {
    const int32_t id = client.Open(
        path, {{":method", method}, {"content-type", ":none"}, {"x-sent", std::string(header)}});
    client.SendRaw(id, body, true);
    return id;
  }

  const ClientCall& Fetch(TestClient& client, const std::string& method, std::string_view path,
                          std::string_view body = "", std::string_view header = "value") {
    const int32_t id = Request(client, method, path, body, header);
    EXPECT_TRUE(RunUntilClosed(client, id));
    return client.call(id);
  }

  int32_t OpenStream(TestClient& client) {
    stream_ = nullptr;
    const int32_t id = Request(client, "GET", "/stream");
    EXPECT_TRUE(loop_.RunUntil([&] { return stream_ != nullptr; }));
    return id;
  }

  const std::shared_ptr<Events> events_ = std::make_shared<Events>();
  std::shared_ptr<HttpResponseWriter> stream_;
};

TEST_F(HttpStreamTest, OneConnectionServesRoutesAndGrpc) {
  auto client = NewClient();
  const std::string body(1'500'000, 'b');  // more than the windows of both directions
  const int32_t grpc = client->Call(kEcho, "hello");
  const ClientCall& page = Fetch(*client, "POST", "/echo/a%20b?c=d", body);
  EXPECT_EQ(page.headers.at(":status"), "409");
  EXPECT_EQ(page.headers.at("x-seen"), "value");
  EXPECT_EQ(page.headers.at("content-length"), std::to_string(page.body.size()));
  EXPECT_TRUE(page.body == "POST /echo/a b c=d " + body);
  EXPECT_EQ(page.status(), -1);
  ASSERT_TRUE(RunUntilClosed(*client, grpc));
  EXPECT_EQ(client->call(grpc).status(), 0);
  EXPECT_EQ(Fetch(*client, "HEAD", "/echo/").body, "");
}

TEST_F(HttpStreamTest, RejectsWhatHttp1Rejects) {
  http_.body_bytes_max = 10;
  auto client = NewClient();
  EXPECT_EQ(Fetch(*client, "GET", "/absent").headers.at(":status"), "404");
  EXPECT_EQ(Fetch(*client, "GET", "/echo/%zz").headers.at(":status"), "400");
  EXPECT_EQ(Fetch(*client, "POST", "/echo/", "12345678901").headers.at(":status"), "413");
  EXPECT_EQ(Fetch(*client, "GET", "/echo/", "", std::string(9000, 'h')).headers.at(":status"),
            "431");
}

TEST_F(HttpStreamTest, TheHostWhitelistAppliesToTheAuthority) {
  http_.host_whitelist = {"allowed"};
  auto client = NewClient();
  for (const auto& [authority, status] : {std::pair{"allowed:1", "409"}, {"other", "421"}}) {
    const int32_t id =
        client->Open("/echo/", {{":authority", authority}, {"content-type", "text/plain"}});
    client->SendRaw(id, "", true);
    ASSERT_TRUE(RunUntilClosed(*client, id));
    EXPECT_EQ(client->call(id).headers.at(":status"), status);
  }
}

TEST_F(HttpStreamTest, AStreamedResponseWaitsForTheClient) {
  auto client = NewClient();
  const int32_t id = OpenStream(*client);
  client->Grant(id, 1);  // must not start the response
  loop_.RunUntilQuiet();
  EXPECT_EQ(client->call(id).header_blocks, 0U);
  stream_->Start({.body = std::string(http2_.call_output_high_mark, 'x')});
  EXPECT_FALSE(stream_->Writable());
  ASSERT_TRUE(loop_.RunUntil([&] { return events_->writable == 1; }));
  stream_->Write("end");
  stream_->End();
  ASSERT_TRUE(RunUntilClosed(*client, id));
  EXPECT_EQ(client->call(id).body.size(), http2_.call_output_high_mark + 3);
  EXPECT_EQ(client->call(id).error_code, 0U);
  EXPECT_EQ(events_->closed, 1);
}

TEST_F(HttpStreamTest, EitherEndCanCancelAResponse) {
  auto client = NewClient();
  client->Reset(OpenStream(*client));
  ASSERT_TRUE(loop_.RunUntil([&] { return events_->closed == 1; }));
  stream_->Respond({.body = "ignored"});
  const int32_t id = OpenStream(*client);
  stream_->Start({.body = "part"});
  stream_->CutOff();
  ASSERT_TRUE(RunUntilClosed(*client, id));
  EXPECT_NE(client->call(id).error_code, 0U);
  EXPECT_EQ(events_->closed, 2);
}

TEST_F(HttpStreamTest, TheBodyOfAnAnsweredRequestIsNotCounted) {
  auto client = NewClient({.stream_window = 0});
  const int32_t id = Request(*client, "POST", "/stream", std::string(1'000'000, 'b'));
  ASSERT_TRUE(loop_.RunUntil([&] { return stream_ != nullptr; }));
  stream_->Respond({.code = 404, .body = "not found"});
  loop_.RunUntilQuiet();
  ASSERT_FALSE(client->closed(id));
  EXPECT_LT(memory_->stats().bytes, RequestMemory::kSmallBytes);
}

TEST_F(HttpStreamTest, UnreadPagesAreCountedAndLimited) {
  routes_.push_back({"GET", "/page", [](const HttpRequest&, const HttpRespond& respond) {
                       respond({.body = std::string(100'000, 'p')});
                     }});
  auto client = NewClient({.stream_window = 0});
  std::vector<int32_t> ids;
  for (int i = 0; i < 200; ++i) {
    ids.push_back(client->Open("/page", {{":method", "GET"}, {"content-type", ":none"}}));
  }
  for (const int32_t id : ids) {
    client->SendRaw(id, "", true);
    loop_.RunUntilQuiet();
  }
  EXPECT_EQ(client->call(ids.back()).error_code, static_cast<uint32_t>(Http2Error::kRefusedStream));
  EXPECT_GT(memory_->stats().bytes, 8u << 20);
  EXPECT_LT(memory_->stats().bytes, 9u << 20);
  for (const int32_t id : ids) {
    if (!client->closed(id)) client->Reset(id);
  }
  EXPECT_EQ(Fetch(*client, "HEAD", "/echo/").headers.at(":status"), "409");
  EXPECT_EQ(memory_->stats().bytes, 0u);
}

TEST_F(HttpStreamTest, UnreadStreamsAreCountedButBlockNoRequest) {
  auto client = NewClient({.stream_window = 0});
  for (int i = 0; i < 100; ++i) {
    stream_ = nullptr;
    Request(*client, "GET", "/stream", "", std::string(1000, 'h'));
    ASSERT_TRUE(loop_.RunUntil([&] { return stream_ != nullptr; }));
    stream_->Start({.body = std::string(100'000, 'e')});
  }
  EXPECT_EQ(Fetch(*client, "HEAD", "/echo/").headers.at(":status"), "409");
  EXPECT_GT(memory_->stats().bytes, 100u * 2000) << "each head is held as text and parsed";
  EXPECT_LT(memory_->stats().bytes, 1u << 20);
}

// A TLS connection whose client offered both h2 and http/1.1.
class GeneralClientStream final : public ByteStream {
 public:
  explicit GeneralClientStream(ScopedFd fd) : socket_(std::move(fd)) {}
  int fd() const override { return socket_.fd(); }
  Input Read(char* buffer, size_t size, size_t portion) override {
    return socket_.Read(buffer, size, portion);
  }
  Output Write(std::string_view bytes) override { return socket_.Write(bytes); }
  void EndOutput() override { socket_.EndOutput(); }
  bool offered_http1() const override { return true; }

 private:
  SocketStream socket_;
};

TEST_F(HttpStreamTest, AMemberThatIsNotReadyAnswersProbesButNotCalls) {
  std::atomic<bool> may_serve = false;
  ServerContext context;
  context.loop = loop_.get();
  context.methods = &methods_;
  context.routes = routes_;
  context.may_serve = &may_serve;
  Http2Server server(context);
  auto [servers, clients] = MakeSocketPair();
  server.Serve({std::make_unique<GeneralClientStream>(std::move(servers)), nullptr});
  TestClient client(loop_.get(), std::move(clients));
  EXPECT_EQ(Fetch(client, "GET", "/echo/").headers.at(":status"), "409");
  for (const absl::StatusCode code : {absl::StatusCode::kUnavailable, absl::StatusCode::kOk}) {
    const int32_t id = client.Call(kEcho, "hello");
    ASSERT_TRUE(RunUntilClosed(client, id));
    EXPECT_EQ(client.call(id).status(), static_cast<int>(code));
    may_serve = true;
  }
}

}  // namespace
}  // namespace conclave::server
