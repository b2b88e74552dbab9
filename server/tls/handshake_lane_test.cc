#include "server/tls/handshake_lane.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <vector>

#include "server/tls/test_ends.h"

namespace conclave::server {
namespace {

// A socket that calls a function after each write.
class ObservedSocket : public ByteStream {
 public:
  ObservedSocket(ScopedFd fd, std::function<void()> wrote)
      : socket_(std::move(fd)), wrote_(std::move(wrote)) {}
  int fd() const override { return socket_.fd(); }
  Input Read(char* buffer, size_t size, size_t portion) override {
    return socket_.Read(buffer, size, portion);
  }
  Output Write(std::string_view bytes) override {
    Output output = socket_.Write(bytes);
    wrote_();
    return output;
  }
  void EndOutput() override { socket_.EndOutput(); }

 private:
  SocketStream socket_;
  std::function<void()> wrote_;
};

class HandshakeLaneTest : public ::testing::Test {
 protected:
  static constexpr int kClients = 12;

  // Accepts clients that have all sent their hello. The first `gone` have closed since, and the
  // others answer at once.
  void AcceptAll(size_t threads, int gone) {
    const TlsFiles files = FilesOf(authority_.Issue({}), authority_.pem());
    const auto end_of = [&](TlsEnd end, std::unique_ptr<ByteStream> socket) {
      return std::make_unique<TlsStream>(*TlsContext::Make({}, end, files), end, "",
                                         std::move(socket));
    };
    std::vector<std::unique_ptr<TlsStream>> streams;
    for (int i = 0; i < kClients; ++i) {
      auto [ours, theirs] = MakeSocketPair();
      std::shared_ptr<TlsStream> client =
          end_of(TlsEnd::kDialer, std::make_unique<SocketStream>(std::move(theirs)));
      client->Handshake();
      if (i < gone) client = nullptr;
      const auto answer = [this, client] {
        if (client != nullptr) client->Handshake();
        Record('s');
      };
      streams.push_back(
          end_of(TlsEnd::kAcceptor, std::make_unique<ObservedSocket>(std::move(ours), answer)));
    }
    std::atomic<int> ended = 0;
    HandshakeLane lane(loop_.clock(), "tls", threads);
    lane.Post([&] {
      for (std::unique_ptr<TlsStream>& stream : streams) {
        lane.Begin(std::move(stream), Seconds(600),
                   [&, first = std::this_thread::get_id()](const absl::Status& failure, auto) {
                     EXPECT_EQ(std::this_thread::get_id(), first);
                     Record(failure.ok() ? 'd' : 'x');
                     ++ended;
                   });
      }
    });
    ASSERT_TRUE(loop_.RunUntil([&] { return ended == kClients; }));
  }

  void Record(char event) {
    const std::lock_guard lock(mutex_);
    events_ += event;
    threads_.insert(std::this_thread::get_id());
  }

  TestAuthority authority_{"the authority"};
  TestLoop loop_;
  std::mutex mutex_;
  std::string events_;  // s: started, d: done, x: failed
  std::set<std::thread::id> threads_;
};

TEST_F(HandshakeLaneTest, FinishesStartedHandshakesFirstAndSkipsClientsThatHaveGone) {
  AcceptAll(/*threads=*/1, /*gone=*/8);
  EXPECT_EQ(events_, "xxxxxxxxsdsdsdsd");
}

TEST_F(HandshakeLaneTest, SpreadsHandshakesOverItsThreads) {
  AcceptAll(/*threads=*/3, /*gone=*/0);
  EXPECT_EQ(std::ranges::count(events_, 'd'), kClients);
  EXPECT_EQ(threads_.size(), 3u);
}

}  // namespace
}  // namespace conclave::server
