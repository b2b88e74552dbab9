// How the leader measures the outage of a voter while a spare waits, on whole members.
#include "server/membership/leader/autopilot.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/api/test_api.h"

namespace conclave::server {
namespace {

constexpr uint64_t kSpareId = 77;
constexpr Duration kReplaceAfter = Seconds(20);

// Answers the leader's calls to the spare's peer URL.
class SpareTransport : public JoinTransport {
 public:
  explicit SpareTransport(Executor* executor) : executor_(executor) {}

  void Ask(const std::string& url, const std::string& /*request*/, Done done) override {
    executor_->Post([url, done = std::move(done)]() mutable {
      peerpb::JoinResponse response;
      response.mutable_empty()->set_id(kSpareId);
      done({Reply{.address = url, .response = response.SerializeAsString()}});
    });
  }

 private:
  Executor* const executor_;
};

// A member's connections, one of which a test can report as down.
class ConnectionsWithOutage : public PeerCalls {
 public:
  explicit ConnectionsWithOutage(PeerCalls* peers) : peers_(peers) {}

  void SetHandler(PeerMethod method, Handler handler) override {
    peers_->SetHandler(method, std::move(handler));
  }
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override {
    return peer == down_ ? std::nullopt : peers_->ConnectedSince(peer);
  }
  void CallPeer(raft::NodeId peer, PeerMethod method, std::string request, Duration timeout,
                Answer answer) override {
    peers_->CallPeer(peer, method, std::move(request), timeout, std::move(answer));
  }

  void set_down(raft::NodeId peer) { down_ = peer; }

 private:
  PeerCalls* const peers_;
  raft::NodeId down_ = raft::kNoNode;
};

// Three voters and a spare. The autopilot of the test replaces the leader's own, which is disabled.
class AutopilotTest : public ::testing::Test {
 protected:
  AutopilotTest() { RunWithSpare(Seconds(6)); }

  void RunWithSpare(Duration time) {
    peerpb::JoinRequest request;
    request.set_id(kSpareId);
    request.set_name("spare");
    request.add_peer_urls("http://spare:2380");
    for (; time > Duration::zero(); time -= Seconds(1)) {
      leader_.peers().Ask(PeerMethod::kJoin, request.SerializeAsString());
      api_.Run(Seconds(1));
    }
  }
  bool IsReplaced() { return leader_.node().store().IsRemoved(voter_.value()); }
  bool HasSpare() const {
    const conclavepb::RosterResponse roster = autopilot_.Describe();
    return roster.waiting_size() == 1 && roster.waiting(0).spare();
  }

  TestApi api_{3};
  TestApiMember& leader_ = api_.member(api_.leader());
  const raft::NodeId voter_ = api_.member(api_.follower()).node().id();
  SpareTransport transport_{leader_.node().lane()};
  ConnectionsWithOutage connections_{&leader_.peers()};
  Autopilot autopilot_{{.enabled = true,
                        .cluster_size = 3,
                        .replace_after = kReplaceAfter,
                        .transport = &transport_},
                       &leader_.node(),
                       leader_.context().member_keeper,
                       leader_.context().peer_features,
                       &connections_};
};

TEST_F(AutopilotTest, ASpareReplacesAVoterThatStaysUnreachable) {
  connections_.set_down(voter_);
  RunWithSpare(kReplaceAfter - Seconds(1));
  EXPECT_FALSE(IsReplaced());
  RunWithSpare(Seconds(2));
  EXPECT_TRUE(IsReplaced());
}

TEST_F(AutopilotTest, ShortOutagesDoNotAddUp) {
  for (int outage = 0; outage < 3; ++outage) {
    connections_.set_down(voter_);
    RunWithSpare(kReplaceAfter - Seconds(1));
    connections_.set_down(raft::kNoNode);
    RunWithSpare(Seconds(1));
  }
  EXPECT_TRUE(HasSpare());
  EXPECT_FALSE(IsReplaced());
}

TEST_F(AutopilotTest, AConnectedVoterStaysHoweverLongItLags) {
  const size_t lagging = api_.follower();
  api_.cluster().Isolate(lagging);  // stops only Raft's messages
  RunWithSpare(Seconds(1));
  api_.cluster().Put(api_.leader(), "key", "value", std::make_shared<absl::Status>());
  RunWithSpare(3 * kReplaceAfter);
  ASSERT_EQ(api_.cluster().Get(api_.leader(), "key"), "value");
  ASSERT_EQ(api_.cluster().Get(lagging, "key"), "(none)");
  EXPECT_TRUE(HasSpare());
  EXPECT_FALSE(IsReplaced());
}

}  // namespace
}  // namespace conclave::server
