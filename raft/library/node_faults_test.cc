// The public interface with deposed leaders, failing saves, and recoveries.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "conclave/raft.h"
#include "raft/library/node_fixture.h"

namespace conclave::raft {
namespace {

using ::testing::HasSubstr;

class NodeFaultsTest : public RaftNodeTest {
 protected:
  Journal& journal(uint64_t id) { return running_.at(id)->journal; }

  // Returns the member that has accepted a command as the leader of its term.
  uint64_t AwaitLeader() {
    uint64_t leader = 0;
    EXPECT_TRUE(Eventually([&] {
      const NodeStatus status = node(1).status();
      leader = status.leader;
      return leader != 0 && node(leader).SubmitInTerm(status.term, "").ok();
    }));
    return leader;
  }

  // Leaves member 1 stopped, with data of a cluster whose other member has never run.
  Options CreateHalfOfACluster() {
    addresses_ = {{1, FreeAddress()}, {2, FreeAddress()}};
    Options options = OptionsOf(1);
    options.request_timeout = std::chrono::milliseconds(100);
    EXPECT_EQ(Node::Create(options), absl::OkStatus());
    return options;
  }
};

TEST_F(NodeFaultsTest, SubmitInTermWorksOnlyOnTheLeaderOfThatTerm) {
  StartCluster(3);
  const uint64_t old = AwaitLeader();
  const uint64_t next = old % 3 + 1;
  const uint64_t term = node(old).status().term;
  EXPECT_EQ(node(old).SubmitInTerm(term, "a").value_or(""), "1");
  EXPECT_TRUE(absl::IsFailedPrecondition(node(next).SubmitInTerm(term, "b").status()));
  ASSERT_TRUE(Eventually(
      [&] { return node(old).TransferLeadership(next).ok() || node(old).status().term > term; }));
  std::promise<absl::Status> late;
  const auto done = [&](const absl::StatusOr<std::string>& result) {
    late.set_value(result.status());
  };
  ASSERT_EQ(node(old).SubmitInTerm(term, "c", done), absl::OkStatus());
  EXPECT_TRUE(absl::IsFailedPrecondition(late.get_future().get()));
  EXPECT_TRUE(absl::IsFailedPrecondition(node(AwaitLeader()).SubmitInTerm(term, "d").status()));
  EXPECT_EQ(Read(old), "a");
}

TEST_F(NodeFaultsTest, AnExceptionOfSaveInBackgroundFailsOnlyThatSave) {
  StartCluster(1);
  journal(1).saves_throw = true;
  Append(1, 30);
  EXPECT_THAT(node(1).Snapshot().status().ToString(), HasSubstr("threw an exception: no view"));
  journal(1).saves_throw = false;
  EXPECT_EQ(node(1).Snapshot().status(), absl::OkStatus());
}

TEST_F(NodeFaultsTest, FailingSavesRejectNoCommandWhileTheLogIsSmall) {
  snapshot_every_ = 2;
  StartCluster(3);
  const uint64_t leader = AwaitLeader();
  journal(leader).saves_throw = true;
  Append(leader, 100, std::string(10'000, 'x'));
  EXPECT_EQ(node(leader).status().leader, leader);
}

TEST_F(NodeFaultsTest, FailingSavesRejectCommandsAtTheLimitUntilASaveSucceeds) {
  addresses_ = {{1, FreeAddress()}};
  Options options = OptionsOf(1);
  options.snapshot_every_bytes = 16 << 20;
  struct Sink : Journal {
    std::string Apply(uint64_t, std::string_view) override { return ""; }
  } sink;
  sink.saves_throw = true;
  const std::unique_ptr<Node> alone = Node::Start(options, &sink).value();
  const std::string mebibyte(1 << 20, 'x');
  int accepted = 0;
  absl::Status status;
  while (accepted < 300 && (status = alone->Submit(mebibyte).status()).ok()) ++accepted;
  EXPECT_GE(accepted, 128);
  EXPECT_THAT(status.ToString(), HasSubstr("RESOURCE_EXHAUSTED: this member's log is full"));
  EXPECT_EQ(alone->Read([] {}), absl::OkStatus());
  sink.saves_throw = false;
  EXPECT_TRUE(Eventually([&] { return alone->Submit("x").ok(); }));
}

TEST_F(NodeFaultsTest, RecoverRejectsAFrozenMemberDespiteAShortTimeout) {
  Options options = CreateHalfOfACluster();
  // The kernel accepts connections for a frozen process.
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  const int frozen = socket(AF_INET, SOCK_STREAM, 0);
  ASSERT_EQ(bind(frozen, reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(listen(frozen, 8), 0);
  ASSERT_EQ(getsockname(frozen, reinterpret_cast<sockaddr*>(&address), &size), 0);
  options.members[2] = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  EXPECT_THAT(Node::Recover(options).status().ToString(), HasSubstr("may be running"));
  close(frozen);
}

TEST_F(NodeFaultsTest, RecoverAcceptsAStoppedMemberWithAShortTimeout) {
  EXPECT_EQ(Node::Recover(CreateHalfOfACluster()).status(), absl::OkStatus());
}

TEST_F(NodeFaultsTest, EachRecoveryFromOneBackupRaisesTermsAndIndexes) {
  StartCluster(1);
  Append(1, 1, "kept");
  ASSERT_EQ(node(1).Snapshot().status(), absl::OkStatus());
  const std::string data = OptionsOf(1).directory;
  std::filesystem::copy(data + "/snapshot", directory_ + "/backup");
  running_.clear();
  ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  for (int round = 0; round < 2; ++round) {
    Append(1, 5, "lost");
    const NodeStatus lost = node(1).status();
    running_.clear();
    std::filesystem::remove_all(data);
    std::filesystem::create_directory(data);
    std::filesystem::copy(directory_ + "/backup", data + "/snapshot");
    ASSERT_EQ(Node::Recover(OptionsOf(1)).status(), absl::OkStatus());
    ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
    Append(1, 1, "new");
    EXPECT_EQ(Read(1), "keptnew");
    EXPECT_GT(node(1).status().term, lost.term);
    EXPECT_GT(journal(1).indexes.at(0), lost.applied_index);
  }
}

TEST_F(NodeFaultsTest, ARecoveryKeepsTheIndexesOfItsLogAndARestartRaisesNone) {
  StartCluster(1);
  Append(1, 3);
  const std::vector<uint64_t> indexes = journal(1).indexes;
  running_.clear();
  ASSERT_EQ(Node::Recover(OptionsOf(1)).status(), absl::OkStatus());
  Journal failing;
  failing.saves_throw = true;
  EXPECT_THAT(Node::Start(OptionsOf(1), &failing).status().ToString(),
              HasSubstr("first snapshot after a recovery"));
  ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  EXPECT_EQ(Read(1), "xxx");
  EXPECT_EQ(journal(1).indexes, indexes);
  const uint64_t raised = node(1).status().snapshot_index;
  running_.clear();
  ASSERT_EQ(Start(OptionsOf(1)), absl::OkStatus());
  EXPECT_EQ(Read(1), "xxx");
  EXPECT_EQ(node(1).status().snapshot_index, raised);
}

}  // namespace
}  // namespace conclave::raft
