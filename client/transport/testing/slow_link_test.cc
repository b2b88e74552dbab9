// Links that are slow or that stop carrying data.
#include <gtest/gtest.h>
#include <poll.h>

#include <list>
#include <optional>

#include "client/transport/grpc_channel.h"
#include "client/transport/silent_port.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

using std::chrono::steady_clock;

// A server that grants huge flow-control windows, reads at a given rate, and answers only pings.
class SlowReader {
 public:
  SlowReader() : acceptor_([this] { Accept(); }) {}
  ~SlowReader() {
    stopping_ = true;
    shutdown(port_.socket(), SHUT_RDWR);
  }

  const std::string& endpoint() const { return port_.endpoint(); }
  // Sets the rate of each connection. It is 0 at first.
  void SetBytesPerSecond(int rate) { rate_ = rate; }
  size_t data_bytes() const { return data_bytes_; }
  int resets() const { return resets_; }
  // Returns the number of RST_STREAM frames that came before their stream's HEADERS.
  int early_resets() const { return early_resets_; }

 private:
  enum FrameType : char {
    kData = 0,
    kHeaders = 1,
    kReset = 3,
    kSettings = 4,
    kPing = 6,
    kWindow = 8
  };
  static constexpr size_t kPrefaceBytes = 24;
  static constexpr size_t kFrameHeaderBytes = 9;

  static size_t Number(std::string_view bytes) {
    size_t number = 0;
    for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
    return number;
  }

  static void SendFrame(int fd, FrameType type, bool ack, const std::string& payload) {
    const std::string frame =
        std::string{0, 0, static_cast<char>(payload.size()), type, ack, 0, 0, 0, 0} + payload;
    send(fd, frame.data(), frame.size(), MSG_NOSIGNAL);
  }

  void Accept() {
    std::list<std::jthread> connections;
    for (int fd; (fd = accept(port_.socket(), nullptr, nullptr)) >= 0;) {
      connections.emplace_back([this, fd] {
        Serve(fd);
        close(fd);
      });
    }
  }

  std::optional<std::string> Read(int fd, size_t size) {
    std::string bytes(size, 0);
    for (size_t done = 0; done < size;) {
      if (stopping_) return std::nullopt;
      const int rate = rate_;
      pollfd readable = {fd, static_cast<short>(rate == 0 ? 0 : POLLIN), 0};
      if (poll(&readable, 1, /*timeout=*/10) <= 0) continue;
      const ssize_t count = read(fd, &bytes[done], size - done);
      if (count <= 0 || rate == 0) return std::nullopt;
      done += count;
      std::this_thread::sleep_for(Seconds(count) / rate);
    }
    return bytes;
  }

  void Serve(int fd) {
    SendFrame(fd, kSettings, false, {0, 4, 0x40, 0, 0, 0});  // INITIAL_WINDOW_SIZE is 1 GiB
    SendFrame(fd, kWindow, false, {0x40, 0, 0, 0});
    if (!Read(fd, kPrefaceBytes)) return;
    size_t last_stream = 0;
    while (const std::optional<std::string> header = Read(fd, kFrameHeaderBytes)) {
      const std::optional<std::string> payload = Read(fd, Number(header->substr(0, 3)));
      if (!payload) return;
      const char type = (*header)[3];
      const size_t stream = Number(header->substr(5));
      if (type == kData) data_bytes_ += payload->size();
      if (type == kHeaders) last_stream = stream;
      if (type == kReset && stream > last_stream) ++early_resets_;
      if (type == kReset) ++resets_;
      if (type == kPing) SendFrame(fd, kPing, true, *payload);
    }
  }

  const SilentPort port_{/*listens=*/true};
  std::atomic<bool> stopping_ = false;
  std::atomic<int> rate_ = 0;
  std::atomic<size_t> data_bytes_ = 0;
  std::atomic<int> resets_ = 0;
  std::atomic<int> early_resets_ = 0;
  std::jthread acceptor_;
};

// Starts calls with more data than the main connection's socket can hold.
void FillSocket(TransportForTest& client, std::vector<std::unique_ptr<TransportCall>>& calls) {
  constexpr size_t kBytes = 8 << 20;
  for (size_t i = 0; i < kBytes / kBulkRequestBytes; ++i) {
    calls.push_back(client.connection()->Begin(
        {.method = "/test/Echo", .message = std::string(kBulkRequestBytes, 'x'), .unary = true},
        client.Events()));
  }
}

TEST(SlowLinkFull, CarriesOneMegabyteAtFortyKilobytesPerSecond) {
  constexpr size_t kBytes = 1'000'000;
  SlowReader server;
  server.SetBytesPerSecond(40'000);
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Echo", .message = std::string(kBytes, 'x'), .unary = true});
  EXPECT_TRUE(Eventually([&] { return server.data_bytes() >= kBytes; }));
  EXPECT_EQ(client.Next(std::chrono::milliseconds(0)).status, absl::OkStatus());
}

TEST(SlowLinkTiming, IdleStreamNoticesASilentPeerAfterTenSeconds) {
  SlowReader server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  client.Begin({.method = "/test/Silence", .more = true});
  EXPECT_EQ(client.Next(std::chrono::seconds(11)).status.code(), absl::StatusCode::kUnavailable);
}

TEST(SlowLinkTiming, SendsNoResetBeforeTheHeaders) {
  SlowReader server;
  TransportForTest client;
  ASSERT_EQ(client.ConnectAndWait(server.endpoint()).what, "up");
  std::vector<std::unique_ptr<TransportCall>> calls;
  client.OnLane([&] {
    FillSocket(client, calls);
    client.connection()->Begin({.method = "/test/Echo", .more = true}, client.Events()).reset();
  });
  server.SetBytesPerSecond(std::numeric_limits<int>::max());
  EXPECT_TRUE(Eventually([&] { return server.resets() == 1; }));
  EXPECT_EQ(server.early_resets(), 0);
  client.OnLane([&] { calls.clear(); });
}

TEST(SlowLinkTiming, ShutdownDoesNotWaitForAFullSocket) {
  SlowReader server;
  std::optional<TransportForTest> client(std::in_place);
  ASSERT_EQ(client->ConnectAndWait(server.endpoint()).what, "up");
  client->OnLane([&] {
    std::vector<std::unique_ptr<TransportCall>> calls;
    FillSocket(*client, calls);
  });
  const steady_clock::time_point begun = steady_clock::now();
  client.reset();
  EXPECT_LT(ToMilliseconds(steady_clock::now() - begun), 1000);
}

TEST(SlowLinkTiming, ShutsDownAtOnceAfterTheSocketWasFull) {
  SlowReader server;
  std::optional<TransportForTest> client(std::in_place);
  ASSERT_EQ(client->ConnectAndWait(server.endpoint()).what, "up");
  client->Begin({.method = "/test/Echo", .message = std::string(8 << 20, 'x'), .unary = true});
  server.SetBytesPerSecond(50 << 20);
  ASSERT_TRUE(Eventually([&] { return server.data_bytes() >= 8 << 20; }));
  const steady_clock::time_point begun = steady_clock::now();
  client.reset();
  EXPECT_LT(ToMilliseconds(steady_clock::now() - begun), 1000);
}

TEST(SlowLinkTiming, ShutsDownWithThirtyThousandCallsWithinASecond) {
  SlowReader server;
  server.SetBytesPerSecond(std::numeric_limits<int>::max());
  std::optional<TransportForTest> client(std::in_place);
  ASSERT_EQ(client->ConnectAndWait(server.endpoint()).what, "up");
  std::vector<std::unique_ptr<TransportCall>> calls(30'000);
  client->OnLane([&] {
    for (auto& call : calls) {
      call = client->connection()->Begin({.method = "/test/Echo", .unary = true}, client->Events());
    }
  });
  const steady_clock::time_point begun = steady_clock::now();
  client->OnLane([&] { calls.clear(); });
  client.reset();
  EXPECT_LT(ToMilliseconds(steady_clock::now() - begun), 1000);
}

}  // namespace
}  // namespace conclave::core
