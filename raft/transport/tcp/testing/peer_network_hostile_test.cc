// What a PeerNetwork does about ends that break the protocol, stop in the middle, lie, or do not
// read.
#include <algorithm>
#include <string>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "raft/transport/tcp/peer_network.h"
#include "raft/transport/tcp/testing/peer_test_members.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class HostilePeerTest : public PeerNetworkTest {
 protected:
  // A member `a_` that knows B, which is played by the test and cannot be dialled.
  void StartAlone(PeerNetworkOptions options = Options(kA)) {
    a_ = Start(std::move(options));
    a_->network->SetPeer({kB, {}});
    RunUntil([&] { return !a_->unreachable.empty(); });
    a_->unreachable.clear();
    a_->log.clear();
  }

  // A member `a_` whose link to B has been accepted by the test's own end of it.
  ForeignEnd& StartLinked(PeerNetworkOptions options = Options(kA)) {
    a_ = Start(std::move(options));
    a_->network->SetPeer({kB, {ListenAsForeigner(accepted_)}});
    RunUntil([&] { return !accepted_.empty() && accepted_[0]->received.size() >= 40; });
    std::string verdict;
    AppendVerdict({.cluster_id = kTestCluster, .from = kB, .refusal = ""}, verdict);
    accepted_[0]->connection->Write(verdict);
    RunUntil([&] { return a_->Connected(kB); });
    accepted_[0]->received.clear();
    a_->log.clear();
    return *accepted_[0];
  }

  std::vector<std::unique_ptr<ForeignEnd>> accepted_;
};

TEST_F(HostilePeerTest, GarbageIsClosedAndCounted) {
  StartAlone();
  auto end = Dial(*a_);
  end->connection->Write("GET /members HTTP/1.1\r\n\r\n");
  RunUntil([&] { return end->closed; });
  EXPECT_EQ(end->received, "");
  EXPECT_EQ(a_->network->counters().protocol_errors, 1u);
  EXPECT_TRUE(a_->Logged("does not use the Conclave peer protocol"));
  EXPECT_THAT(a_->unreachable, IsEmpty());
}

TEST_F(HostilePeerTest, OtherVersionIsToldWhy) {
  StartAlone();
  auto end = Dial(*a_);
  std::string hello;
  AppendHello({.version = 2, .cluster_id = kTestCluster, .from = kB, .to = kA}, hello);
  end->connection->Write(hello);
  RunUntil([&] { return end->closed; });
  auto verdict = ParseVerdict(end->received);
  ASSERT_TRUE(verdict.ok() && verdict->has_value());
  EXPECT_THAT((*verdict)->value.refusal, HasSubstr("unsupported protocol version 2"));
  EXPECT_EQ((*verdict)->value.version, kPeerProtocolVersion);
  EXPECT_TRUE(a_->Logged("unsupported protocol version 2"));
}

TEST_F(HostilePeerTest, SilentBeforeTheHandshakeIsClosed) {
  StartAlone();
  auto end = Dial(*a_);
  end->connection->Write("CNC");
  RunUntil([&] { return end->closed; }, Seconds(2));
  EXPECT_TRUE(a_->Logged("the handshake timed out"));
}

TEST_F(HostilePeerTest, StrangersAreLimitedInNumber) {
  PeerNetworkOptions options = Options(kA);
  options.handshakes_max = 3;
  StartAlone(std::move(options));
  std::vector<std::unique_ptr<ForeignEnd>> ends;
  for (int i = 0; i < 4; ++i) ends.push_back(Dial(*a_));
  RunUntil([&] { return ends[3]->closed; });
  EXPECT_FALSE(ends[0]->closed);
  EXPECT_EQ(a_->network->counters().connections_refused, 1u);
}

TEST_F(HostilePeerTest, HalfAFrameAndThenSilenceIsGivenUp) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  end->connection->Write(FrameOf(HeartbeatOf(kB, kA, 1)).substr(0, 12));
  const Instant silent = clock_.Now();
  RunUntil([&] { return end->closed; });
  EXPECT_LT(clock_.Now() - silent, Milliseconds(600));
  EXPECT_THAT(a_->received, IsEmpty());
  RunUntil([&] { return !a_->unreachable.empty(); });
  EXPECT_THAT(a_->unreachable, ElementsAre(kB));
  EXPECT_TRUE(a_->Logged("no data received"));
}

TEST_F(HostilePeerTest, FrameThatArrivesByteByByteIsWhole) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  for (char byte : FrameOf(HeartbeatOf(kB, kA, 1)) + FrameOf(HeartbeatOf(kB, kA, 2))) {
    end->connection->Write(std::string_view(&byte, 1));
    loop_.RunTurn(Milliseconds(1));
  }
  RunUntil([&] { return a_->received.size() == 2; });
}

TEST_F(HostilePeerTest, DamagedFrameEndsTheConnectionAfterTheGoodOnes) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  std::string damaged = FrameOf(HeartbeatOf(kB, kA, 2));
  damaged.back() = static_cast<char>(damaged.back() ^ 1);
  end->connection->Write(FrameOf(HeartbeatOf(kB, kA, 1)) + damaged +
                         FrameOf(HeartbeatOf(kB, kA, 3)));
  RunUntil([&] { return end->closed; });
  EXPECT_THAT(a_->received, ElementsAre(HeartbeatOf(kB, kA, 1)));
  EXPECT_EQ(a_->network->counters().protocol_errors, 1u);
  EXPECT_TRUE(a_->Logged("checksum"));
}

TEST_F(HostilePeerTest, FramesThatMakeNoSenseEndTheConnection) {
  StartAlone();
  std::string oversize = FrameOf(FrameKind::kMessages, "");
  StoreFixed32(oversize.data(), 1u << 31);
  const std::string senseless[] = {
      oversize,
      FrameOf(static_cast<FrameKind>(99), ""),
      FrameOf(FrameKind::kMessages, "no message"),
      FrameOf(FrameKind::kCall, "short"),
      FrameOf(FrameKind::kAnswer, std::string(9, '\0')),
      FrameOf(FrameKind::kPing, "too long for a ping"),
      FrameOf(FrameKind::kPong, "?"),
  };
  uint64_t errors = 0;
  for (const std::string& frame : senseless) {
    auto end = DialAs(kB, *a_, kA);
    end->connection->Write(frame);
    RunUntil([&] { return end->closed; });
    EXPECT_EQ(a_->network->counters().protocol_errors, ++errors);
  }
}

TEST_F(HostilePeerTest, NoiseNeverDoesMoreThanEndTheConnection) {
  StartAlone();
  Random random(3);
  const std::string valid =
      FrameOf(AppendOf(kB, kA, 7, "payload")) + FrameOf(FrameKind::kPing, "12345678");
  for (int round = 0; round < 100; ++round) {
    auto end = DialAs(kB, *a_, kA);
    std::string noise = valid;
    for (uint64_t hits = random.Between(1, 3); hits > 0; --hits) {
      noise[random.Below(noise.size())] = static_cast<char>(random.Next());
    }
    end->connection->Write(noise);
    for (int turn = 0; turn < 4; ++turn) loop_.RunTurn(Milliseconds(1));
  }
  for (const raft::Message& message : a_->received) {
    EXPECT_EQ(message, AppendOf(kB, kA, 7, "payload"));
  }
}

TEST_F(HostilePeerTest, SpoofedMessagesAreDroppedAndCounted) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  end->connection->Write(FrameOf(HeartbeatOf(kC, kA, 1)) + FrameOf(HeartbeatOf(kB, kC, 2)) +
                         FrameOf(HeartbeatOf(kB, kA, 3)));
  RunUntil([&] { return !a_->received.empty(); });
  EXPECT_THAT(a_->received, ElementsAre(HeartbeatOf(kB, kA, 3)));
  EXPECT_EQ(a_->stats(kB).messages_spoofed, 2u);
  EXPECT_FALSE(end->closed);
}

TEST_F(HostilePeerTest, WhoIsRefusedByTheOwnerIsCutOffAndNamed) {
  StartAlone();
  a_->network->SetReceiver({
      .received =
          [this](std::vector<raft::Message>& messages) {
            for (const raft::Message& message : messages) {
              a_->received.push_back(message);
              a_->network->Refuse(message.from, "it speaks of round 1");
            }
          },
      .unreachable = [this](raft::NodeId peer) { a_->unreachable.push_back(peer); },
  });
  auto end = DialAs(kB, *a_, kA);
  end->connection->Write(FrameOf(HeartbeatOf(kB, kA, 1)) + FrameOf(HeartbeatOf(kB, kA, 2)));
  RunUntil([&] { return end->closed && !a_->unreachable.empty(); });
  EXPECT_EQ(a_->network->counters().protocol_errors, 1u);
  EXPECT_TRUE(a_->Logged("the connection from member b ended: it speaks of round 1"));
  a_->network->Refuse(kB, "it is gone already");
  a_->network->Refuse(kC, "nobody knows it");
  auto again = DialAs(kB, *a_, kA);
  EXPECT_FALSE(again->closed) << "it may be right the next time";
}

raft::Message ProposalOf(raft::NodeId from, raft::NodeId to) {
  raft::ProposeRequest request;
  request.proposals = {{.id = raft::ProposalId(7), .payload = {}}};
  return {from, to, raft::Term(1), std::move(request)};
}

// The peer has ended the connection meanwhile, but that is yet to be read here. Only proposals must
// not be sent into it: everything else is said again.
TEST_F(HostilePeerTest, AfterAStandstillProposalsWaitForAnAnswer) {
  ForeignEnd& end = StartLinked();
  const auto refused = [this] {
    return !a_->received.empty() &&
           std::holds_alternative<raft::ProposeResponse>(a_->received.back().body);
  };
  a_->network->Send({ProposalOf(kA, kB)});
  RunUntil([&] { return !end.received.empty(); });
  EXPECT_FALSE(refused());

  clock_.Advance(Milliseconds(150));
  loop_.Post([&] {
    end.received.clear();
    a_->network->Send({ProposalOf(kA, kB), HeartbeatOf(kA, kB, 1)});
  });
  RunUntil(refused);
  EXPECT_FALSE(a_->network->ConnectedSince(kB).has_value());
  // The ping that it was sent at once comes back.
  RunUntil([&] {
    std::string_view rest = end.received;
    for (auto frame = ParseFrame(rest, 1000); frame.ok() && frame->has_value();
         frame = ParseFrame(rest, 1000)) {
      if ((*frame)->kind == FrameKind::kPing) {
        end.connection->Write(FrameOf(FrameKind::kPong, (*frame)->payload));
      }
      rest.remove_prefix((*frame)->size());
    }
    end.received = std::string(rest);
    return a_->network->ConnectedSince(kB).has_value();
  });
  a_->received.clear();
  const uint64_t sent = a_->stats(kB).messages_sent;
  a_->network->Send({ProposalOf(kA, kB)});
  EXPECT_EQ(a_->stats(kB).messages_sent, sent + 1);
  RunFor(Milliseconds(10));
  EXPECT_FALSE(refused());
}

TEST_F(HostilePeerTest, PingIsSentBackUnchanged) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  end->connection->Write(FrameOf(FrameKind::kPing, "12345678"));
  const std::string pong = FrameOf(FrameKind::kPong, "12345678");
  RunUntil([&] { return end->received.find(pong) != std::string::npos; });
}

// Whether there is a ping among what has come, after the verdict and the first pong.
bool IsPinged(const ForeignEnd& end) {
  std::string_view rest = end.received;
  rest.remove_prefix(std::min(rest.find(FrameOf(FrameKind::kPong, "12345678")), rest.size()));
  while (true) {
    const auto frame = ParseFrame(rest, 8);
    if (!frame.ok() || !frame->has_value()) return false;
    if ((*frame)->kind == FrameKind::kPing) return true;
    rest.remove_prefix((*frame)->size());
  }
}

TEST_F(HostilePeerTest, TheAcceptingSidePingsAlthoughItSendsPongs) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  RunUntil([&] {
    end->connection->Write(FrameOf(FrameKind::kPing, "12345678"));
    return IsPinged(*end);
  });
  EXPECT_FALSE(end->closed);
}

// Its own pings wait behind the message, and it would take this end for dead.
TEST_F(HostilePeerTest, WhoSendsForLongIsPingedMeanwhile) {
  StartAlone();
  auto end = DialAs(kB, *a_, kA);
  end->connection->Write(FrameOf(FrameKind::kPing, "12345678"));
  const std::string message = FrameOf(AppendOf(kB, kA, 7, std::string(100'000, 'x')));
  size_t sent = 0;
  RunUntil([&] {
    end->connection->Write(message.substr(sent, 10));
    sent += 10;
    return IsPinged(*end);
  });
  EXPECT_LT(sent, message.size());
  EXPECT_FALSE(end->closed);
}

TEST_F(HostilePeerTest, NewerConnectionOfThePeerReplacesTheOlder) {
  StartAlone();
  auto older = DialAs(kB, *a_, kA);
  auto newer = DialAs(kB, *a_, kA);
  RunUntil([&] { return older->closed; });
  newer->connection->Write(FrameOf(HeartbeatOf(kB, kA, 1)));
  RunUntil([&] { return a_->received.size() == 1; });
  EXPECT_THAT(a_->unreachable, IsEmpty()) << "the peer is there";
  newer->connection.reset();
  RunUntil([&] { return !a_->unreachable.empty(); });
}

TEST_F(HostilePeerTest, AcceptingEndThatIsSomebodyElseIsLeft) {
  a_ = Start(kA);
  a_->network->SetPeer({kB, {ListenAsForeigner(accepted_)}});
  RunUntil([&] { return !accepted_.empty(); });
  std::string verdict;
  AppendVerdict({.cluster_id = kTestCluster, .from = kC, .refusal = ""}, verdict);
  accepted_[0]->connection->Write(verdict);
  RunUntil([&] { return accepted_[0]->closed; });
  EXPECT_TRUE(a_->Logged("connected to member c"));
  EXPECT_FALSE(a_->Connected(kB));
}

TEST_F(HostilePeerTest, AcceptingEndThatSaysNothingIsLeft) {
  a_ = Start(kA);
  a_->network->SetPeer({kB, {ListenAsForeigner(accepted_)}});
  RunUntil([&] { return !accepted_.empty() && accepted_[0]->closed; }, Seconds(2));
  EXPECT_TRUE(a_->Logged("the handshake timed out"));
  RunUntil([&] { return accepted_.size() >= 2; });
}

TEST_F(HostilePeerTest, LinkIsEndedByFramesThatDoNotBelongThere) {
  ForeignEnd& end = StartLinked();
  end.connection->Write(FrameOf(HeartbeatOf(kB, kA, 1)));
  RunUntil([&] { return end.closed; });
  EXPECT_THAT(a_->received, IsEmpty());
  EXPECT_EQ(a_->network->counters().protocol_errors, 1u);
  RunUntil([&] { return !a_->unreachable.empty(); });
  EXPECT_THAT(a_->unreachable, ElementsAre(kB));
}

TEST_F(HostilePeerTest, SilentPeerIsGivenUpWithinAboutAnElectionTimeout) {
  ForeignEnd& end = StartLinked();
  const Instant silent = clock_.Now();
  RunUntil([&] { return !a_->unreachable.empty(); });
  EXPECT_GE(clock_.Now() - silent, Milliseconds(150));
  EXPECT_LT(clock_.Now() - silent, Milliseconds(500));
  RunUntil([&] { return end.closed; });
}

TEST_F(HostilePeerTest, FullQueueDropsBulkReportsOnceAndStillTakesHeartbeats) {
  PeerNetworkOptions options = Options(kA);
  options.queue_bytes_max = 1 << 20;
  options.queue_bytes_reserve = 10'000;
  options.message_bytes_max = 400'000;
  options.election_timeout = Seconds(10);  // the pause must not count as silence
  ForeignEnd& end = StartLinked(std::move(options));
  end.connection->PauseReading();
  const std::string payload(300'000, 'x');
  // The kernel takes a few megabytes for a reader that has stopped.
  uint64_t index = 0;
  while (a_->stats(kB).messages_dropped == 0) {
    a_->network->Send({AppendOf(kA, kB, ++index, payload)});
    loop_.RunTurn(Duration(0));
    ASSERT_LT(index, 1000u);
  }
  const uint64_t taken = index - 1;
  a_->network->Send({AppendOf(kA, kB, ++index, payload), HeartbeatOf(kA, kB, 7)});
  EXPECT_EQ(a_->stats(kB).messages_dropped, 2u);
  EXPECT_EQ(a_->stats(kB).messages_sent, taken + 1);
  for (int i = 0; i < 30'000; ++i) a_->network->Send({HeartbeatOf(kA, kB, 8)});
  EXPECT_GT(a_->stats(kB).messages_dropped, 1000u) << "the reserve has a bound as well";
  loop_.RunTurn(Duration(0));
  EXPECT_THAT(a_->unreachable, ElementsAre(kB));

  end.connection->ResumeReading();
  RunUntil([&] {
    end.connection->Write(FrameOf(FrameKind::kPing, "12345678"));  // not to be taken for silent
    return end.received.size() > taken * payload.size();
  });
  RunFor(Milliseconds(20));
  const uint64_t received = end.received.size();
  a_->network->Send({AppendOf(kA, kB, ++index, payload)});
  RunUntil([&] { return end.received.size() >= received + payload.size(); });
}

}  // namespace
}  // namespace conclave::server
