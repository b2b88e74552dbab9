#include "jepsen-style-tests/tools/links/relay.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <memory>
#include <string>

#include "base/net/test_loop.h"
#include "base/random.h"
#include "jepsen-style-tests/tools/links/commands.h"
#include "jepsen-style-tests/tools/links/handshake.h"

namespace conclave::links {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kEnd[] = "<end>";
constexpr char kReset[] = "<reset>";

// What a socket has got since it was asked last, and how it ended if it did.
std::string Received(const ScopedFd& socket) {
  std::string all;
  while (true) {
    char bytes[4096];
    const ssize_t got = ::recv(socket.get(), bytes, sizeof(bytes), MSG_DONTWAIT);
    if (got < 0) return errno == EAGAIN ? all : all + kReset;
    if (got == 0) return all + kEnd;
    all.append(bytes, static_cast<size_t>(got));
  }
}

// This process is the member "m1" and dials "m0", for which a listener of the test stands.
class RelayTest : public ::testing::Test {
 protected:
  RelayTest() {
    const auto any_port = server::SocketAddress::FromIp("127.0.0.1", 0);
    m0_ = *server::Listener::Listen(loop_.get(), *any_port,
                                    [this](ScopedFd fd) { accepted_ = std::move(fd); });
    peer_port_ = *relay_.AddPort(Relay::PortKind::kForPeers, "m0", 0, m0_->address().port());
    relay_.SetProcess("m1", ::getpid());
  }

  // A connection to m0, which may not come through.
  ScopedFd Dial(uint16_t port) {
    ScopedFd fd;
    server::Connector connector(loop_.get(), m0_->address().WithPort(port), Seconds(5),
                                [&](absl::StatusOr<ScopedFd> got) { fd = *std::move(got); });
    EXPECT_TRUE(loop_.RunUntil([&] { return fd.valid(); }));
    loop_.RunUntilQuiet();
    return fd;
  }
  void Connect() {
    dialled_ = Dial(peer_port_);
    ASSERT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
  }

  // Sends `bytes`, waits until the kernel has delivered them, and lets the relay handle them.
  void Send(const ScopedFd& socket, const std::string& bytes) {
    ASSERT_EQ(::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
    ASSERT_TRUE(loop_.RunUntil([&] {
      int unacknowledged = 0;
      return ::ioctl(socket.get(), SIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0;
    }));
    loop_.RunUntilQuiet();
  }
  // Waits until `socket` has received `expected`. The relay's clock does not move meanwhile.
  ::testing::AssertionResult Receives(const ScopedFd& socket, const std::string& expected) {
    std::string all;
    loop_.RunUntil([&] { return (all += Received(socket)).size() >= expected.size(); });
    return ::testing::AssertionResult(all == expected) << "received: " << all;
  }

  server::TestLoop loop_;
  std::unique_ptr<server::Listener> m0_;
  ScopedFd accepted_;
  ScopedFd dialled_;
  uint16_t peer_port_ = 0;
  Relay relay_{loop_.get(), 1};
};

TEST_F(RelayTest, PassesBothWaysAndBothEnds) {
  Connect();
  Send(dialled_, "ping");
  EXPECT_TRUE(Receives(accepted_, "ping"));
  Send(accepted_, "pong");
  server::EndOutput(accepted_.get());
  EXPECT_TRUE(Receives(dialled_, std::string("pong") + kEnd));
  Send(dialled_, "more");
  EXPECT_TRUE(Receives(accepted_, "more")) << "only one way has ended";
  ResetOnClose(accepted_.get());
  accepted_.Reset();
  loop_.RunUntilQuiet();
  Connect();
  ResetOnClose(accepted_.get());
  accepted_.Reset();
  EXPECT_TRUE(Receives(dialled_, kReset));
}

TEST_F(RelayTest, BytesArriveWholeOverSlowAndLossyLinks) {
  Random random(7);
  std::string sent;
  while (sent.size() < 3 << 20) sent += std::to_string(random.Next());
  relay_.SetFaults("m1", "m0",
                   {.delay = Milliseconds(30), .bytes_per_s = 4 << 20, .lost_permille = 100});
  Connect();
  std::string got;
  size_t given = 0;
  int turns = 0;
  while (got.size() < sent.size() && ++turns < 100'000) {
    const ssize_t size = ::send(dialled_.get(), sent.data() + given, sent.size() - given,
                                MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size > 0) given += static_cast<size_t>(size);
    loop_.Skip(Milliseconds(5));
    got += Received(accepted_);
  }
  EXPECT_TRUE(got == sent) << got.size() << " of " << sent.size() << " bytes";
}

TEST_F(RelayTest, DelayAndLossTakeTime) {
  Connect();
  relay_.SetFaults("m1", "m0", {.delay = Milliseconds(500)});
  Send(dialled_, "late");
  loop_.Skip(Milliseconds(400));
  EXPECT_THAT(Received(accepted_), IsEmpty());
  loop_.Skip(Milliseconds(101));
  EXPECT_TRUE(Receives(accepted_, "late"));
  relay_.SetFaults("m1", "m0", {.lost_permille = 1000});
  Send(dialled_, "lost");
  loop_.Skip(Milliseconds(199));
  EXPECT_THAT(Received(accepted_), IsEmpty());
  relay_.Heal();
  EXPECT_TRUE(Receives(accepted_, "lost")) << "nothing waits for a link that is whole again";
}

TEST_F(RelayTest, ACutIsSilentAndLosesNothing) {
  Connect();
  relay_.SetFaults("m1", "m0", {.cut = true});
  relay_.SetFaults("m0", "m1", {.cut = true});
  Send(dialled_, "question");
  Send(accepted_, "news");
  ::shutdown(accepted_.get(), SHUT_RDWR);
  loop_.RunUntilQuiet();
  EXPECT_THAT(Received(dialled_), IsEmpty()) << "not even the end shows";

  ScopedFd first = std::move(accepted_);
  const ScopedFd patient = Dial(peer_port_);
  Dial(peer_port_);  // gives up at once
  Send(patient, "anybody?");
  EXPECT_FALSE(accepted_.valid()) << "a new connection must not come through";
  EXPECT_THAT(Received(patient), IsEmpty());

  relay_.Heal();
  EXPECT_TRUE(Receives(dialled_, std::string("news") + kEnd));
  ASSERT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
  EXPECT_TRUE(Receives(accepted_, "anybody?"));
}

TEST_F(RelayTest, OneWayOnly) {
  Connect();
  relay_.SetFaults("m1", "m0", {.cut = true});
  Send(dialled_, "question");
  Send(accepted_, "news");
  EXPECT_TRUE(Receives(dialled_, "news"));
  EXPECT_THAT(Received(accepted_), IsEmpty());
}

TEST_F(RelayTest, LinksBelongToWhoDials) {
  const uint16_t client_port =
      *relay_.AddPort(Relay::PortKind::kForClients, "m0", 0, m0_->address().port());
  relay_.SetFaults("m2", "m0", {.cut = true});
  relay_.SetFaults(kClients, "m0", {.cut = true});
  Connect();
  accepted_.Reset();
  Dial(client_port);
  EXPECT_FALSE(accepted_.valid()) << "a client's";
  relay_.SetProcess("m1", 0);
  relay_.SetProcess("m2", ::getpid());
  Dial(peer_port_);
  EXPECT_FALSE(accepted_.valid()) << "another member's";
}

TEST_F(RelayTest, AnUnknownPeerWaitsOnlyWhileAMemberStarts) {
  relay_.SetProcess("m1", ::getppid());
  Connect();
  accepted_.Reset();
  relay_.SetFaults("m2", "m0", {.cut = true});
  relay_.SetProcess("m2", 0);
  dialled_ = Dial(peer_port_);
  EXPECT_FALSE(accepted_.valid());
  relay_.SetProcess("m2", ::getpid());
  loop_.Skip(Milliseconds(10));
  EXPECT_FALSE(accepted_.valid()) << "it has the faults of the member that has started";
  relay_.Heal();
  EXPECT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
}

TEST_F(RelayTest, ResetEndsOnlyThePresentConnectionsOfTheMember) {
  for (const char* member : {"m0", "m1"}) {
    accepted_.Reset();
    Connect();
    relay_.Reset("m2");
    Send(dialled_, "ping");
    EXPECT_TRUE(Receives(accepted_, "ping"));
    relay_.Reset(member);
    EXPECT_TRUE(Receives(dialled_, kReset));
    EXPECT_TRUE(Receives(accepted_, kReset));
  }
}

TEST_F(RelayTest, LostAnswerIsFollowedByAReset) {
  dialled_ = Dial(*relay_.AddPort(Relay::PortKind::kForClients, "m0", 0, m0_->address().port()));
  ASSERT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
  relay_.SetFaults("m0", kClients, {.loses_answers = true});
  Send(dialled_, "PRI * HTTP/2.0");
  EXPECT_TRUE(Receives(accepted_, "PRI * HTTP/2.0"));
  const std::string settings("\0\0\0\4\0\0\0\0\0", 9);
  Send(accepted_, settings + "acknowledgement");
  EXPECT_TRUE(Receives(dialled_, settings));
  Send(dialled_, "request");
  EXPECT_TRUE(Receives(accepted_, "request"));
  Send(accepted_, "answer");
  loop_.Skip(Seconds(1));
  EXPECT_TRUE(Receives(dialled_, kReset));
}

TEST_F(RelayTest, NewClientsWaitWhileAProgramWithFaultsRestarts) {
  relay_.SetProgram("worker", 0, {.cut = true});
  dialled_ = Dial(*relay_.AddPort(Relay::PortKind::kForClients, "m0", 0, m0_->address().port()));
  EXPECT_FALSE(accepted_.valid());
  relay_.Heal();
  EXPECT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
}

// The program "worker" has its own port.
class ObservedProgramTest : public RelayTest {
 protected:
  ObservedProgramTest() {
    port_ = *relay_.AddPort(Relay::PortKind::kForClients, "m0", 0, m0_->address().port(), "worker");
    relay_.Observe();
  }

  void ConnectWorker() {
    accepted_.Reset();
    dialled_ = Dial(port_);
    ASSERT_TRUE(loop_.RunUntil([&] { return accepted_.valid(); }));
  }

  const std::string range_ = "POST /v3/kv/range HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}";
  const std::string put_ = "POST /v3/kv/put HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}";
  const std::string answer_ = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
  uint16_t port_ = 0;
};

TEST_F(ObservedProgramTest, HeldRequestArrivesBeforeItsClientIsSeenToClose) {
  ConnectWorker();
  relay_.SetTrap(Trap{.programs = {"worker"}, .pattern = "Put"});
  Send(dialled_, range_ + put_);
  EXPECT_TRUE(Receives(accepted_, range_));
  ResetOnClose(dialled_.get());
  dialled_.Reset();
  relay_.SetProgram("worker", -1, {});
  loop_.Skip(Seconds(1));
  EXPECT_THAT(Received(accepted_), IsEmpty());
  relay_.Heal();
  loop_.RunUntilQuiet();
  EXPECT_TRUE(Receives(accepted_, put_));
  Send(accepted_, answer_.substr(0, 5));
  Send(accepted_, answer_.substr(5) + answer_);
  EXPECT_EQ(relay_.TakeCalls().size(), 2u);
  loop_.Skip(Seconds(1));
  EXPECT_THAT(Received(accepted_), ::testing::AnyOf(kReset, kEnd));
}

TEST_F(ObservedProgramTest, NoByteOfATrappedAnswerArrives) {
  for (const Trap::Action action : {Trap::Action::kHoldAnswer, Trap::Action::kLoseAnswer}) {
    ConnectWorker();
    Send(dialled_, range_ + put_);
    relay_.SetTrap(Trap{{"worker"}, "Put", action, true});
    for (const char byte : answer_ + answer_.substr(0, 20)) Send(accepted_, std::string(1, byte));
    EXPECT_TRUE(Receives(dialled_, answer_));
    Send(accepted_, answer_.substr(20));
    ASSERT_TRUE(relay_.sprung_trap().has_value());
    if (action == Trap::Action::kHoldAnswer) {
      EXPECT_THAT(Received(dialled_), IsEmpty());
    }
    relay_.SetTrap(std::nullopt);
    EXPECT_TRUE(Receives(dialled_, action == Trap::Action::kHoldAnswer ? answer_ : kReset));
  }
}

TEST_F(ObservedProgramTest, UnfinishedAnswerArrivesWhenTheMemberCloses) {
  ConnectWorker();
  relay_.SetTrap(Trap{{"worker"}, "Put", Trap::Action::kHoldAnswer});
  Send(dialled_, put_);
  Send(accepted_, "HTTP/1.1 2");
  server::EndOutput(accepted_.get());
  EXPECT_TRUE(Receives(dialled_, std::string("HTTP/1.1 2") + kEnd));
}

TEST_F(ObservedProgramTest, BlackHoleTakesOnlyTheNextConnectionOfAnIdleProgram) {
  relay_.Blackhole("worker");
  EXPECT_FALSE(relay_.TakeImpact("worker").blackholed);
  const ScopedFd dead = Dial(port_);
  EXPECT_TRUE(relay_.TakeImpact("worker").blackholed);
  relay_.Reset("m0");
  loop_.Skip(Seconds(1));
  EXPECT_GT(relay_.UseOf("worker").unused_for.at("m0"), Duration(0));
  EXPECT_THAT(Received(dead), IsEmpty());
  ConnectWorker();
  relay_.Blackhole("worker");
  accepted_.Reset();
  relay_.Blackhole("worker");
  loop_.Skip(Seconds(3));
  EXPECT_THAT(Received(dialled_), IsEmpty());
  ConnectWorker();
}

std::string TlsRecord(char type, const std::string& content) {
  return std::string{type, 3, 3, 0, static_cast<char>(content.size())} + content;
}

TEST(HandshakeTest, Http1HasNone) {
  Handshake handshake;
  handshake.OnClientBytes("POST /v3/kv/put HTTP/1.1\r\n");
  EXPECT_EQ(handshake.OnMemberBytes("HTTP/1.1 200 OK\r\n"), 0u);
}

TEST(HandshakeTest, OverTlsOnlyGrpcClientsGetTheSettings) {
  const std::string flight = TlsRecord(22, "hello") + TlsRecord(23, "finished");
  const std::string greeting = TlsRecord(23, std::string(200, 't')) + TlsRecord(23, "settings");
  for (const bool grpc : {true, false}) {
    Handshake handshake;
    handshake.OnClientBytes(TlsRecord(22, grpc ? "\002h2" : "\002h2\010http/1.1"));
    EXPECT_EQ(handshake.OnMemberBytes(flight), flight.size());
    handshake.OnClientBytes(TlsRecord(23, "finished"));
    size_t passed = 0;
    for (const char byte : greeting + TlsRecord(23, "answer")) {
      passed += handshake.OnMemberBytes(std::string(1, byte));
    }
    EXPECT_EQ(passed, grpc ? greeting.size() : 0u);
  }
}

TEST(HandshakeTest, ZooKeeperClientsGetTheirSession) {
  const std::string session = std::string("\0\0\0\7", 4) + "session";
  Handshake plain(Protocol::kZooKeeper);
  plain.OnClientBytes(std::string("\0\0\0\7", 4) + "connect");
  EXPECT_EQ(plain.OnMemberBytes(session.substr(0, 2)), 2u);
  EXPECT_EQ(plain.OnMemberBytes(session.substr(2) + "answer"), session.size() - 2);

  Handshake tls(Protocol::kZooKeeper);
  const std::string flight = TlsRecord(22, "hello") + TlsRecord(23, "finished");
  const std::string greeting = TlsRecord(23, std::string(200, 't')) + TlsRecord(23, session);
  tls.OnClientBytes(TlsRecord(22, "hello"));
  EXPECT_EQ(tls.OnMemberBytes(flight), flight.size());
  tls.OnClientBytes(TlsRecord(23, "finished"));
  EXPECT_EQ(tls.OnMemberBytes(greeting + TlsRecord(23, "answer")), greeting.size());
}

TEST_F(RelayTest, ObeysLines) {
  EXPECT_EQ(Obey(R"({"do":"link","from":"m1","to":"m0","cut":true,"delay_ms":3})", &relay_),
            R"({"ok":true})");
  EXPECT_EQ(Obey(R"({"do":"link","from":"m1","to":"m0","lost_permille":5})", &relay_),
            R"({"ok":true})");
  const LinkFaults all{.cut = true, .delay = Milliseconds(3), .lost_permille = 5};
  EXPECT_EQ(relay_.FaultsOf("m1", "m0"), all);
  EXPECT_EQ(Obey(R"({"do":"heal"})", &relay_), R"({"ok":true})");
  EXPECT_EQ(relay_.FaultsOf("m1", "m0"), LinkFaults());
  for (const char* wrong : {"", "[]", "{", R"({"do":"dance"})", R"({"do":"link","from":"m1"})",
                            R"({"do":"link","from":"m1","to":"m0","delay_ms":-1})"}) {
    EXPECT_THAT(Obey(wrong, &relay_), HasSubstr(R"("ok":false)")) << wrong;
  }
  const std::string taken = std::to_string(peer_port_);
  EXPECT_THAT(
      Obey(R"({"do":"add","member":"m3","clients":[)" + taken + R"(,1],"peers":[0,1]})", &relay_),
      HasSubstr("address already in use"));
}

}  // namespace
}  // namespace conclave::links
