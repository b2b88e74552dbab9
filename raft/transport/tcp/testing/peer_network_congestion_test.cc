// What a member sends while its outgoing connection is congested. The test plays member B on both
// connections, and congests the outgoing one by leaving its pings unanswered.
#include <gmock/gmock.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "raft/transport/tcp/testing/peer_test_members.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class CongestedPeerTest : public PeerNetworkTest {
 protected:
  static constexpr char kCurrentPing[] = "1234567\x80";
  static constexpr char kEarlierReleasePing[] = "12345678";

  // Starts `a_` with both connections to B, which pings with `ping`.
  void StartWithPeer(std::string ping) {
    ping_ = std::move(ping);
    a_ = Start(Options(kA));
    a_->network->SetPeer({kB, {ListenAsForeigner(accepted_)}});
    RunUntil([&] { return !accepted_.empty() && outgoing().received.size() >= 40; });
    std::string verdict;
    AppendVerdict({.cluster_id = kTestCluster, .from = kB, .refusal = ""}, verdict);
    outgoing().received.clear();
    outgoing().connection->Write(verdict);
    incoming_ = DialAs(kB, *a_, kA);
    RunUntil([&] { return a_->Connected(kB); });
    incoming_->received.clear();
  }

  ForeignEnd& outgoing() { return *accepted_[0]; }

  // Keeps both connections alive for an election timeout, and records the frames that arrive.
  void Run(bool answers_pings) {
    for (int i = 0; i < 50; ++i) {
      for (ForeignEnd* end : {&outgoing(), incoming_.get()}) {
        end->connection->Write(FrameOf(FrameKind::kPing, ping_));
      }
      RunFor(Options(kA).election_timeout / 50);
      TakeFrames(outgoing(), answers_pings, on_outgoing_);
      TakeFrames(*incoming_, /*answers_pings=*/true, on_incoming_);
    }
  }

  static void TakeFrames(ForeignEnd& end, bool answers_pings, std::vector<std::string>& frames) {
    std::string_view rest = end.received;
    for (auto frame = ParseFrame(rest, 1000); frame.ok() && frame->has_value();
         frame = ParseFrame(rest, 1000)) {
      const FrameKind kind = (*frame)->kind;
      if (kind == FrameKind::kPing && answers_pings) {
        end.connection->Write(FrameOf(FrameKind::kPong, (*frame)->payload));
      } else if (kind != FrameKind::kPing && kind != FrameKind::kPong) {
        frames.push_back(kind == FrameKind::kCall ? "call" : FrameOf(kind, (*frame)->payload));
      }
      rest.remove_prefix((*frame)->size());
    }
    end.received = std::string(rest);
  }

  // Sends the same entries twice, a heartbeat and a lease renewal.
  void SendMix() {
    for (const raft::Message& message : {append_, append_, heartbeat_}) {
      a_->network->Send({message});
    }
    a_->network->CallPeer(kB, PeerMethod::kLeaseKeepAlive, "", Seconds(60), [](const auto&) {});
  }

  const raft::Message append_ = AppendOf(kA, kB, 7, "entry");
  const raft::Message heartbeat_ = HeartbeatOf(kA, kB, 1);
  std::string ping_;
  std::vector<std::unique_ptr<ForeignEnd>> accepted_;
  std::unique_ptr<ForeignEnd> incoming_;
  std::vector<std::string> on_outgoing_;
  std::vector<std::string> on_incoming_;
};

TEST_F(CongestedPeerTest, HeartbeatsAndRenewalsBypassTheQueue) {
  StartWithPeer(kCurrentPing);
  Run(/*answers_pings=*/false);
  SendMix();
  Run(/*answers_pings=*/false);
  EXPECT_THAT(on_outgoing_, ElementsAre(FrameOf(append_), FrameOf(heartbeat_)));
  EXPECT_THAT(on_incoming_, ElementsAre(FrameOf(heartbeat_), "call"));
}

TEST_F(CongestedPeerTest, NothingBypassesOrIsDroppedOnAPunctualLink) {
  StartWithPeer(kCurrentPing);
  Run(/*answers_pings=*/true);
  SendMix();
  Run(/*answers_pings=*/true);
  EXPECT_THAT(on_outgoing_,
              ElementsAre(FrameOf(append_), FrameOf(append_), FrameOf(heartbeat_), "call"));
  EXPECT_THAT(on_incoming_, IsEmpty());
}

TEST_F(CongestedPeerTest, AnEarlierReleaseGetsNoUrgentFrames) {
  StartWithPeer(kEarlierReleasePing);
  Run(/*answers_pings=*/false);
  SendMix();
  Run(/*answers_pings=*/false);
  EXPECT_THAT(on_outgoing_, ElementsAre(FrameOf(append_), FrameOf(heartbeat_), "call"));
  EXPECT_THAT(on_incoming_, IsEmpty());
}

TEST_F(CongestedPeerTest, UrgentFramesCountOnlyWithAnAcceptedConnection) {
  StartWithPeer(kCurrentPing);
  Run(/*answers_pings=*/true);
  outgoing().connection->Write(FrameOf(HeartbeatOf(kC, kA, 1)) + FrameOf(HeartbeatOf(kB, kA, 2)));
  Run(/*answers_pings=*/true);
  EXPECT_THAT(a_->received, ElementsAre(HeartbeatOf(kB, kA, 2)));
  a_->network->Refuse(kB, "a test");
  outgoing().connection->Write(FrameOf(HeartbeatOf(kB, kA, 3)));
  RunFor(Options(kA).election_timeout / 2);
  EXPECT_THAT(a_->received, ElementsAre(HeartbeatOf(kB, kA, 2)));
}

}  // namespace
}  // namespace conclave::server
