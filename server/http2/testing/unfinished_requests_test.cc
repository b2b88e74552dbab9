// The limit on unfinished requests of all connections together, over real sockets: stalled senders
// cost bounded memory and lock no client out, and honest load above the limit only waits.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "fmt/format.h"
#include "server/http2/protocol_sniffer.h"
#include "server/http2/request_account.h"
#include "server/http2/testing/server_test_fixture.h"
#include "server/http2/testing/test_frames.h"

namespace conclave::server {
namespace {

class UnfinishedRequestsTest : public ServerTest {
 protected:
  static constexpr size_t kLimit = 16 << 20;
  static constexpr size_t kRequestBytes = 512 << 10;
  static constexpr const char* kSize = "/test.Echo/Size";  // answers with the request's size

  UnfinishedRequestsTest() {
    http_.body_bytes_max = http2_.receive_message_bytes_max = kRequestBytes;
    http2_.connection_window_bytes = 1 << 20;
    memory_ = std::make_unique<RequestMemory>(kLimit, kRequestBytes);
    Add(kSize, [](const CallRef& call, std::string_view request) {
      call->SendBytes(std::to_string(request.size()));
      call->Finish(absl::OkStatus());
    });
    routes_ = {{"POST", "/size",
                [](const HttpRequest& request, HttpRespond respond) {
                  respond({.body = fmt::format("size {}.", request.body.size())});
                }},
               {"GET", "/later",
                [this](const HttpRequest&, HttpRespond respond) { later_ = std::move(respond); }}};
  }

  ~UnfinishedRequestsTest() override { RemoveOthers(); }

  static std::string Post(size_t bytes) {
    return fmt::format("POST /size HTTP/1.1\r\nHost: a\r\nContent-Length: {}\r\n\r\n{}", bytes,
                       std::string(bytes, 'x'));
  }
  static std::string Http2Start() {
    return std::string(kHttp2Preface) + WireFrame(FrameType::kSettings, 0, 0, "");
  }
  static std::string Fields() {
    return WireField(":method", "POST") + WireField(":scheme", "http") + WireField(":path", kSize) +
           WireField("content-type", "application/grpc");
  }
  // Returns what senders of each kind write before they stall.
  static std::vector<std::string> Beginnings() {
    const std::string part(kRequestBytes - 1000, 'x');
    std::string grpc = Http2Start();
    for (int32_t id = 1; id <= 3; id += 2) {
      grpc += WireHeaders(0, id, Fields());
      const std::string message = GrpcFrame(part + "rest");
      for (size_t at = 0; at + kFramePayloadBytesMax < part.size(); at += kFramePayloadBytesMax) {
        grpc += WireFrame(FrameType::kData, 0, id, message.substr(at, kFramePayloadBytesMax));
      }
    }
    std::string route =
        Http2Start() + WireHeaders(0, 1,
                                   WireField(":method", "POST") + WireField(":scheme", "http") +
                                       WireField(":path", "/size"));
    for (size_t at = 0; at + kFramePayloadBytesMax < part.size(); at += kFramePayloadBytesMax) {
      route += WireFrame(FrameType::kData, 0, 1, part.substr(at, kFramePayloadBytesMax));
    }
    return {Post(kRequestBytes).substr(0, part.size()),
            "POST /size HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n80000\r\n" + part,
            grpc, route, Http2Start() + WireFrame(FrameType::kHeaders, 0, 1, Fields())};
  }

  RawClient& Send(std::string_view bytes) {
    raw_.push_back(std::make_unique<RawClient>(loop_.get(), Connect()));
    raw_.back()->Write(bytes);
    return *raw_.back();
  }
  // Runs turns until `done`, and records the most that was held. The clock does not move.
  bool RunMeasured(const std::function<bool()>& done) {
    return loop_.RunUntil([&] {
      peak_ = std::max<size_t>(peak_, memory_->stats().bytes);
      waited_ |= memory_->stats().waiting > 0;
      return done();
    });
  }
  // Lets the time pass after which a silent client counts as stalled.
  void PassStallTime() {
    for (int i = 0; i < 9; ++i) loop_.Skip(Milliseconds(250));
  }
  static bool Got(const RawClient& client, std::string_view text) {
    return client.received().find(text) != std::string::npos;
  }

  // Adds the share of another connection, which never stalls and never finishes.
  void AddOther(const HeldInput& held) {
    others_.push_back(std::make_unique<RequestMemory::Holder>([] {}));
    memory_->Update(*others_.back(), held, false);
  }
  void RemoveOthers() {
    for (const auto& other : others_) memory_->Remove(*other);
    others_.clear();
  }
  // Leaves memory for only the minimum number of reservations.
  void MakeScarce() { AddOther({.other = kLimit / 8 * 5}); }
  void MakeAnotherWait() {
    loop_.RunUntilQuiet();
    while (memory_->stats().waiting == 0) AddOther({.partial = 20'000});
  }
  // Sends most of a message, so that the client needs a reservation but no batch.
  void LeaveUnfinished(TestClient& client) {
    client.SendRaw(client.Open(kSize), GrpcFrame(std::string(24'000, 'x')).substr(0, 20'000),
                   false);
    loop_.RunUntilQuiet();
  }
  void PassOneCheck() {
    loop_.RunUntilQuiet();
    loop_.Skip(Milliseconds(250));
  }

  std::vector<std::unique_ptr<RequestMemory::Holder>> others_;
  std::vector<std::unique_ptr<RawClient>> raw_;
  HttpRespond later_;
  size_t peak_ = 0;
  bool waited_ = false;
};

TEST_F(UnfinishedRequestsTest, StalledSendersLockNoClientOut) {
  for (const std::string& beginning : Beginnings()) {
    SCOPED_TRACE(beginning.substr(0, 40));
    for (int i = 0; i < 60; ++i) Send(beginning);
    loop_.RunUntilQuiet();
    EXPECT_LE(memory_->stats().bytes, kLimit);
    ASSERT_GT(memory_->stats().waiting, 0u);

    auto client = NewClient();
    const int32_t small = client->Call(kSize, std::string(8000, 'x'));
    const RawClient& small_post = Send(Post(8000));
    ASSERT_TRUE(
        RunMeasured([&] { return client->closed(small) && Got(small_post, "size 8000."); }));

    const int32_t large = client->Call(kSize, std::string(kRequestBytes, 'x'));
    const RawClient& large_post = Send(Post(kRequestBytes));
    loop_.RunUntilQuiet();
    // Senders that outgrow their reservation are evicted one at a time, and every second
    // reservation goes to the oldest connection. The two clients then need up to three rounds.
    for (int round = 0; round < (beginning.size() > kRequestBytes ? 3 : 1); ++round)
      PassStallTime();
    EXPECT_EQ(client->call(large).status(), 0);
    EXPECT_TRUE(Got(large_post, "size 524288."));
    EXPECT_TRUE(
        std::ranges::any_of(raw_, [](const auto& raw) { return Got(*raw, kEvictionText); }));
    raw_.clear();
    ASSERT_TRUE(RunMeasured([&] { return memory_->stats().bytes == 0; }));
  }
  EXPECT_LE(peak_, kLimit);
}

TEST_F(UnfinishedRequestsTest, AStalledSenderStaysWhileNoClientWaits) {
  const std::string request = Post(kRequestBytes);
  RawClient& client = Send(request.substr(0, 400'000));
  loop_.RunUntilQuiet();
  PassStallTime();
  PassStallTime();
  client.Write(request.substr(400'000));
  ASSERT_TRUE(RunMeasured([&] { return Got(client, "size 524288."); }));
  loop_.RunUntilQuiet();
  EXPECT_EQ(memory_->stats().bytes, 0u) << "an idle connection keeps no buffer";
}

TEST_F(UnfinishedRequestsTest, ATrickleIsAStallAndWaitingIsNot) {
  for (int i = 0; i < 40; ++i) Send(Post(kRequestBytes).substr(0, 400'000));
  loop_.RunUntilQuiet();
  const uint64_t waiting = memory_->stats().waiting;
  ASSERT_GT(waiting, 0u);
  for (int i = 0; i < 9; ++i) {
    for (const auto& raw : raw_) raw->Write("x");
    loop_.RunUntilQuiet();
    // Together, the steps exceed the timeout for a silent body.
    loop_.Skip(Seconds(5));
  }
  EXPECT_GT(memory_->stats().evictions, 0u);
  EXPECT_LE(memory_->stats().evictions, 40 - waiting);
  for (const auto& raw : raw_) EXPECT_FALSE(Got(*raw, "408"));
}

TEST_F(UnfinishedRequestsTest, HonestPostsAboveTheLimitAllSucceed) {
  for (int i = 0; i < 100; ++i) Send(Post(kRequestBytes) + Post(kRequestBytes - 1));
  ASSERT_TRUE(RunMeasured([&] {
    return std::ranges::all_of(raw_, [](const auto& raw) { return Got(*raw, "size 524287."); });
  }));
  EXPECT_TRUE(waited_);
  EXPECT_LE(peak_, kLimit);
}

// nghttp2 interleaves the frames of all open requests, as grpc-go does.
TEST_F(UnfinishedRequestsTest, InterleavedCallsAboveTheLimitAllSucceed) {
  constexpr size_t kCalls = 100;
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < 8; ++i) {
    clients.push_back(NewClient());
    for (size_t j = 0; j < kCalls; ++j) clients.back()->Call(kSize, std::string(200'000, 'x'));
  }
  ASSERT_TRUE(RunMeasured([&] {
    return memory_->stats().evictions > 0 ||
           std::ranges::all_of(clients, [](const auto& c) { return c->closed_count() == kCalls; });
  }));
  for (const auto& client : clients) {
    for (int32_t id = 1; id < static_cast<int32_t>(2 * kCalls); id += 2) {
      ASSERT_THAT(client->call(id).Messages(), ::testing::ElementsAre("200000")) << id;
    }
  }
  EXPECT_TRUE(waited_);
  EXPECT_LE(peak_, kLimit);
}

TEST_F(UnfinishedRequestsTest, InterleavedHttp2PostsAboveTheLimitAllSucceed) {
  constexpr size_t kPosts = 50;
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < 4; ++i) {
    TestClient& client = *clients.emplace_back(NewClient());
    for (size_t j = 0; j < kPosts; ++j) {
      const int32_t id =
          client.Open("/size", {{"content-type", "text/plain"}, {"content-length", "200000"}});
      client.SendRaw(id, std::string(200'000, 'x'), true);
    }
  }
  ASSERT_TRUE(RunMeasured([&] {
    return memory_->stats().evictions > 0 ||
           std::ranges::all_of(clients, [](const auto& c) { return c->closed_count() == kPosts; });
  }));
  for (const auto& client : clients) {
    for (int32_t id = 1; id < static_cast<int32_t>(2 * kPosts); id += 2) {
      ASSERT_EQ(client->call(id).body, "size 200000.") << id;
    }
  }
  EXPECT_LE(peak_, kLimit);
}

TEST_F(UnfinishedRequestsTest, SmallMessagesPassTheLargeOnesOfAThrottledClient) {
  auto client = NewClient();
  const int32_t chat = client->Open(kChat);
  const std::string message = GrpcFrame(std::string(kRequestBytes, 'x'));
  std::vector<int32_t> large;
  for (int i = 0; i < 12; ++i) {
    large.push_back(client->Open(kSize));
    client->SendRaw(large.back(), message.substr(0, 400'000), false);
    loop_.RunUntilQuiet();
  }
  ASSERT_TRUE(memory_->scarce());
  for (int i = 0; i < 100; ++i) client->Send(chat, std::string(3000, 'k'));
  ASSERT_TRUE(RunMeasured([&] { return messages_ == 100; }));
  loop_.Skip(Seconds(1));  // so that the throttle ends as soon as memory is free
  for (const int32_t id : large) client->SendRaw(id, message.substr(400'000), true);
  ASSERT_TRUE(RunMeasured([&] { return client->closed_count() == large.size(); }));
  for (const int32_t id : large) EXPECT_EQ(client->call(id).status(), 0);
  for (int i = 0; i < 5; ++i) client->Send(chat, std::string(kRequestBytes, 'k'));
  ASSERT_TRUE(RunMeasured([&] { return messages_ == 105; }));
}

TEST_F(UnfinishedRequestsTest, AThrottledClientCanSendDuringADownload) {
  MakeScarce();
  auto client = NewClient({.stream_window = 1 << 30});
  LeaveUnfinished(*client);
  client->Call(kProduce, "");
  ASSERT_TRUE(RunMeasured([&] { return produced_ > 0; }));
  const int32_t chat = client->Open(kChat);
  for (int i = 0; i < 10; ++i) client->Send(chat, std::string(3000, 'k'));
  ASSERT_TRUE(RunMeasured([&] { return messages_ == 10 || produced_ > 1000; }));
  EXPECT_EQ(messages_, 10);
}

TEST_F(UnfinishedRequestsTest, AClientThatCompletesSmallRequestsHasNotStalled) {
  MakeScarce();
  auto client = NewClient();
  const std::string message = GrpcFrame(std::string(4096, 'x'));
  std::vector<int32_t> ids;
  for (int i = 0; i < 40; ++i) {
    client->SendRaw(ids.emplace_back(client->Open(kSize)), message.substr(0, 1000), false);
  }
  MakeAnotherWait();
  for (const int32_t id : ids) {
    client->SendRaw(id, message.substr(1000), true);
    PassOneCheck();
  }
  ASSERT_EQ(memory_->stats().evictions, 0u);
  RemoveOthers();
  ASSERT_TRUE(RunMeasured([&] { return client->closed_count() == ids.size(); }));
  for (const int32_t id : ids) EXPECT_EQ(client->call(id).status(), 0);
}

TEST_F(UnfinishedRequestsTest, BodiesWithoutALengthCountAsProgress) {
  MakeScarce();
  auto client = NewClient();
  std::vector<int32_t> ids;
  for (int i = 0; i < 8; ++i)
    ids.push_back(client->Open("/size", {{"content-type", "text/plain"}}));
  for (int step = 1; step <= 20; ++step) {
    for (const int32_t id : ids) client->SendRaw(id, std::string(20'000, 'x'), step == 20);
    if (step == 1) MakeAnotherWait();
    PassOneCheck();
  }
  ASSERT_EQ(memory_->stats().evictions, 0u);
  RemoveOthers();
  ASSERT_TRUE(RunMeasured([&] { return client->closed_count() == ids.size(); }));
  for (const int32_t id : ids) EXPECT_EQ(client->call(id).body, "size 400000.");
}

TEST_F(UnfinishedRequestsTest, StreamsThatAreResetDoNotHideAStall) {
  MakeScarce();
  auto client = NewClient();
  LeaveUnfinished(*client);
  MakeAnotherWait();
  const std::string part = GrpcFrame(std::string(400'000, 'x')).substr(0, 100'000);
  for (int i = 0; i < 30 && !client->goaway(); ++i) {
    const int32_t id = client->Open(kSize);
    client->SendRaw(id, part, false);
    loop_.RunUntilQuiet();
    client->Reset(id);
    PassOneCheck();
  }
  EXPECT_EQ(client->goaway_text(), kEvictionText);
}

TEST_F(UnfinishedRequestsTest, AReservationEndsAfterManyCompletedRequests) {
  MakeScarce();
  auto client = NewClient();
  LeaveUnfinished(*client);
  MakeAnotherWait();
  // Reservations go to the newest and the oldest in turn, so the other may need two rounds.
  for (int i = 0; i < 150; ++i) {
    const int32_t id = client->Call(kSize, std::string(kRequestBytes, 'x'));
    loop_.RunUntilQuiet();
    if (!client->closed(id)) break;
  }
  EXPECT_EQ(memory_->StateOf(*others_.back()), RequestMemory::State::kReserved);
  EXPECT_EQ(memory_->stats().evictions, 0u);
}

TEST_F(UnfinishedRequestsTest, HeadersOfCallsWithoutAMessageAreBounded) {
  std::string calls = Http2Start();
  for (int32_t id = 1; id < 100; id += 2) {
    calls += WireHeaders(0, id, Fields() + WireField("token", std::string(15'000, 't')));
  }
  for (int i = 0; i < 40; ++i) {
    Send(calls);
    loop_.RunUntilQuiet();
    ASSERT_LE(memory_->stats().bytes, kLimit);
  }
  EXPECT_TRUE(raw_.front()->disconnected());
  EXPECT_FALSE(raw_.back()->disconnected());
}

TEST_F(UnfinishedRequestsTest, PipelinedRequestsStayInTheKernel) {
  std::string requests;
  for (int i = 0; i < 50'000; ++i) requests += "GET /later HTTP/1.1\r\nHost: a\r\n\r\n";
  Send(requests);
  for (int i = 0; i < 20; ++i) {
    loop_.RunUntilQuiet();
    std::exchange(later_, nullptr)({});
  }
  EXPECT_LE(memory_->stats().bytes, 256u << 10) << "each response must not admit another read";
  raw_.clear();

  requests.clear();
  for (int i = 0; i < 50'000; ++i) requests += "GET /missing HTTP/1.1\r\nHost: a\r\n\r\n";
  Send(requests).StopReading();
  loop_.RunUntilQuiet();
  EXPECT_LE(memory_->stats().bytes, 512u << 10) << "a client that reads no responses";
}

}  // namespace
}  // namespace conclave::server
