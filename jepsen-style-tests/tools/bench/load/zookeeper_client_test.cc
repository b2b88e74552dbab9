#include "jepsen-style-tests/tools/bench/load/zookeeper_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <optional>
#include <string>

#include "base/check.h"
#include "kvstore/tree/jute.h"

namespace conclave::client {
namespace {

namespace tree = kv::tree;

struct RecordedReply : ZooKeeperCall {
  void OnMessage(std::string_view message) override { fields = message; }
  void OnEnd(const absl::Status& ended) override { status = ended; }

  std::string fields;
  std::optional<absl::Status> status;
};

std::string JuteFrame(std::string_view fields) {
  std::string frame;
  tree::PutString(frame, fields);
  return frame;
}

std::string ReplyFrame(std::int32_t xid, tree::Error error, std::string_view fields = "") {
  std::string header;
  tree::PutInt(header, xid);
  tree::PutLong(header, 500 + xid);
  tree::PutInt(header, static_cast<std::int32_t>(error));
  return JuteFrame(header.append(fields));
}

// Plays the server of one connection, on the loop's thread.
class ZooKeeperClientTest : public testing::Test {
 protected:
  static constexpr std::int64_t kSession = 77;
  static constexpr std::int32_t kLongTimeoutMs = 3'600'000;

  struct Handshake {
    std::int64_t zxid = 0;
    std::int64_t session = 0;
    std::string password;
  };

  ZooKeeperClientTest() : loop_({Listen()}, 1) {}
  ~ZooKeeperClientTest() override {
    if (peer_ >= 0) close(peer_);
    close(listener_);
  }

  std::string Listen() const {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    CHECK(bind(listener_, generic, size) == 0 && listen(listener_, 4) == 0 &&
          getsockname(listener_, generic, &size) == 0);
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  void TurnUntil(const std::function<bool()>& done) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!done()) {
      CHECK_MSG(std::chrono::steady_clock::now() < limit, "the client hangs");
      loop_.Turn(std::chrono::milliseconds(1));
    }
  }

  std::string NextFrame() {
    std::string frame;
    TurnUntil([&] {
      char bytes[4096];
      const ssize_t got = recv(peer_, bytes, sizeof bytes, MSG_DONTWAIT);
      if (got > 0) received_.append(bytes, static_cast<std::size_t>(got));
      tree::JuteReader in(received_);
      frame = in.String();
      return in.ok();
    });
    received_.erase(0, 4 + frame.size());
    return frame;
  }

  void Send(std::string_view bytes) const {
    ASSERT_EQ(send(peer_, bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
  }

  // Closes the connection, if there is one, and returns the handshake of the next.
  Handshake Accept() {
    if (peer_ >= 0) close(peer_);
    received_.clear();
    TurnUntil([&] { return (peer_ = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0; });
    const int on = 1;
    setsockopt(peer_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    const std::string frame = NextFrame();
    tree::JuteReader in(frame);
    Handshake handshake;
    in.Int();
    handshake.zxid = in.Long();
    in.Int();
    handshake.session = in.Long();
    handshake.password = in.String();
    return handshake;
  }

  void Grant(std::int32_t timeout_ms = kLongTimeoutMs) {
    std::string fields;
    tree::PutInt(fields, 0);
    tree::PutInt(fields, timeout_ms);
    tree::PutLong(fields, kSession);
    tree::PutString(fields, "0123456789abcdef");
    Send(JuteFrame(fields));
  }

  // Opens the session, and returns once the server has the requests of `first_` and `second_`.
  void StartTwoCalls() {
    loop_.connection(0).Start(&first_, "one");
    loop_.connection(0).Start(&second_, "two");
    Accept();
    Grant();
    EXPECT_EQ(NextFrame(), std::string("\0\0\0\1one", 7));
    EXPECT_EQ(NextFrame(), std::string("\0\0\0\2two", 7));
  }

  absl::Status EndOf(const RecordedReply& call) {
    TurnUntil([&] { return call.status.has_value(); });
    return call.status.value_or(absl::UnknownError("open"));
  }

  const int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  int peer_ = -1;
  std::string received_;
  RecordedReply first_;
  RecordedReply second_;
  ZooKeeperLoop loop_;
};

TEST_F(ZooKeeperClientTest, PipelinesRequestsAndReassemblesReplies) {
  StartTwoCalls();
  for (const char byte : ReplyFrame(1, tree::Error::kOk, "first") +
                             ReplyFrame(-2, tree::Error::kOk) +
                             ReplyFrame(2, tree::Error::kOk, "second")) {
    Send({&byte, 1});
    loop_.Turn({});
  }
  EXPECT_EQ(EndOf(first_), absl::OkStatus());
  EXPECT_EQ(EndOf(second_), absl::OkStatus());
  EXPECT_EQ(first_.fields, "first");
  EXPECT_EQ(second_.fields, "second");
}

TEST_F(ZooKeeperClientTest, ReportsTheServersErrors) {
  StartTwoCalls();
  Send(ReplyFrame(1, tree::Error::kNoNode) + ReplyFrame(2, tree::Error::kNodeExists));
  EXPECT_EQ(EndOf(first_), absl::FailedPreconditionError("NoNode (-101)"));
  EXPECT_EQ(EndOf(second_), absl::AlreadyExistsError("NodeExists (-110)"));
}

TEST_F(ZooKeeperClientTest, AReplyOutOfOrderFailsAllCalls) {
  StartTwoCalls();
  Send(ReplyFrame(2, tree::Error::kOk));
  EXPECT_EQ(EndOf(first_).code(), absl::StatusCode::kInternal);
  EXPECT_EQ(EndOf(second_).code(), absl::StatusCode::kInternal);
}

TEST_F(ZooKeeperClientTest, ATruncatedReplyIsNoSuccess) {
  StartTwoCalls();
  Send(JuteFrame(std::string("\0\0\0\1", 4)));
  EXPECT_EQ(EndOf(first_).code(), absl::StatusCode::kInternal);
}

TEST_F(ZooKeeperClientTest, RecognisesAServerOfAnotherProtocol) {
  loop_.connection(0).Start(&first_, "one");
  Accept();
  Send("HTTP/1.1 400 Bad Request\r\n");
  EXPECT_THAT(EndOf(first_).ToString(), testing::HasSubstr("does not speak ZooKeeper's protocol"));
}

TEST_F(ZooKeeperClientTest, ALostConnectionFailsItsCallsAndResumesTheSession) {
  StartTwoCalls();
  Send(ReplyFrame(1, tree::Error::kOk));
  EXPECT_EQ(EndOf(first_), absl::OkStatus());
  const Handshake resume = Accept();
  EXPECT_EQ(EndOf(second_).code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(resume.session, kSession);
  EXPECT_EQ(resume.password, "0123456789abcdef");
  EXPECT_EQ(resume.zxid, 501);
}

TEST_F(ZooKeeperClientTest, OpensANewSessionAfterExpiry) {
  StartTwoCalls();
  ASSERT_EQ(Accept().session, kSession);
  RecordedReply waiting;
  loop_.connection(0).Start(&waiting, "three");
  Grant(/*timeout_ms=*/0);
  EXPECT_EQ(EndOf(waiting), absl::UnavailableError("the session has expired"));
  EXPECT_EQ(Accept().session, 0);
}

TEST_F(ZooKeeperClientTest, ACancelledCallDropsTheConnection) {
  StartTwoCalls();
  loop_.connection(0).Cancel(&first_, absl::DeadlineExceededError("late"));
  EXPECT_EQ(first_.status, absl::DeadlineExceededError("late"));
  EXPECT_EQ(second_.status, absl::DeadlineExceededError("late"));
  RecordedReply refused;
  loop_.connection(0).Start(&refused, "three");
  EXPECT_EQ(EndOf(refused).code(), absl::StatusCode::kUnavailable);
}

TEST_F(ZooKeeperClientTest, AnIdleSessionSendsPings) {
  Accept();
  Grant(/*timeout_ms=*/30);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(NextFrame(), std::string("\xff\xff\xff\xfe\0\0\0\x0b", 8));
}

}  // namespace
}  // namespace conclave::client
