// What other members send for the state machine is read before it is written.
#include "raft/replica/payload_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "kvstore/command.h"
#include "kvstore/command_check.h"
#include "kvstore/proto/rpc.pb.h"
#include "raft/core/configuration.h"
#include "server/stages/testing/test_cluster.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr raft::NodeId kA{1};
constexpr raft::NodeId kB{2};

Bytes Put() {
  etcdserverpb::PutRequest put;
  put.set_key("k");
  return kv::EncodeCommand({.kind = kv::CommandKind::kPut}, put.SerializeAsString());
}

raft::Message Proposing(const Bytes& payload, std::vector<raft::MemberChange> changes = {}) {
  raft::ProposeRequest request;
  request.proposals = {{.id = {}, .payload = Put()},
                       {.id = {}, .payload = payload, .changes = std::move(changes)}};
  return {kA, kB, raft::Term(1), std::move(request)};
}

raft::Message Appending(raft::EntryKind kind, const Bytes& payload) {
  raft::AppendRequest request;
  request.entries = {
      {.term = raft::Term(1), .index = raft::LogIndex(1), .payload = Put()},
      {.term = raft::Term(1), .index = raft::LogIndex(2), .kind = kind, .payload = payload}};
  return {kA, kB, raft::Term(1), std::move(request)};
}

Bytes Change(std::string_view context) {
  raft::Configuration configuration;
  configuration.voters = {kA};
  return Bytes::Copy(raft::EncodeConfigurationEntry(configuration, context));
}

const std::vector<raft::MemberChange> kAChange = {
    {.kind = raft::MemberChangeKind::kAddLearner, .node = kA}};

TEST(PayloadCheckTest, WhatCanBeAppliedPasses) {
  using enum raft::EntryKind;
  EXPECT_EQ(CheckPayloads(Appending(kCommand, Put()), kv::CheckCommand), absl::OkStatus());
  EXPECT_EQ(CheckPayloads(Appending(kNoop, {}), kv::CheckCommand), absl::OkStatus());
  EXPECT_EQ(CheckPayloads(Appending(kConfiguration, Change("")), kv::CheckCommand),
            absl::OkStatus());
  EXPECT_EQ(CheckPayloads(Appending(kConfiguration, Change(Put().view())), kv::CheckCommand),
            absl::OkStatus());
  EXPECT_EQ(CheckPayloads(Proposing(Put()), kv::CheckCommand), absl::OkStatus());
  EXPECT_EQ(CheckPayloads(Proposing({}, kAChange), kv::CheckCommand), absl::OkStatus());
  EXPECT_EQ(CheckPayloads({kA, kB, raft::Term(1), raft::TimeoutNow{}}, kv::CheckCommand),
            absl::OkStatus());
}

TEST(PayloadCheckTest, WhatCannotBeAppliedIsNamed) {
  using enum raft::EntryKind;
  const Bytes bad = Bytes::Copy("x");
  for (const raft::EntryKind kind : {kCommand, kConfiguration}) {
    EXPECT_THAT(std::string(MessageOf(CheckPayloads(Appending(kind, bad), kv::CheckCommand))),
                HasSubstr("entry 2 cannot be read: "));
  }
  EXPECT_FALSE(CheckPayloads(Appending(kConfiguration, Change("x")), kv::CheckCommand).ok());
  EXPECT_FALSE(CheckPayloads(Proposing(bad), kv::CheckCommand).ok());
  EXPECT_FALSE(CheckPayloads(Proposing(bad, kAChange), kv::CheckCommand).ok());
}

// A whole cluster goes on, and its logs stay clean, whoever is told such things by whom.
TEST(PayloadCheckTest, OneBadMessageEndsNobody) {
  TestCluster cluster(3, /*seed=*/1);
  ASSERT_TRUE(cluster.RunUntilLeader());
  std::vector<std::string>& refusals = cluster.ExpectRefusals();
  const size_t leader = cluster.leader();
  const size_t follower = (leader + 1) % 3;
  const raft::CoreStatus status = cluster.node(leader).core().Status();

  raft::AppendRequest append;
  append.prev_index = status.last_index;
  append.prev_term = status.term;
  append.entries = {{.term = status.term,
                     .index = status.last_index.Next(),
                     .kind = raft::EntryKind::kConfiguration,
                     .payload = Bytes::Copy("x")}};
  cluster.Inject({status.id, cluster.node(follower).id(), status.term, append});
  append.entries[0] = {.term = status.term.Next(),
                       .index = status.last_index.Next(),
                       .kind = raft::EntryKind::kNoop,
                       .payload = {}};
  cluster.Run(Milliseconds(5));
  cluster.Inject({status.id, cluster.node(follower).id(), status.term, append});
  cluster.Run(Milliseconds(5));
  raft::ProposeRequest propose;
  propose.proposals = {{.id = raft::ProposalId(1), .payload = Bytes::Copy("x")}};
  cluster.Inject({cluster.node(follower).id(), status.id, status.term, propose});
  cluster.Run(Milliseconds(5));
  EXPECT_THAT(refusals, ElementsAre(HasSubstr("cannot be read"), HasSubstr("in a message of term"),
                                    HasSubstr("a proposal cannot be read")));

  const auto answer = std::make_shared<absl::Status>(absl::UnknownError("not answered"));
  cluster.Put(follower, "k", "v", answer);
  cluster.Run(Seconds(1));
  EXPECT_EQ(*answer, absl::OkStatus());
  for (size_t member = 0; member < 3; ++member) EXPECT_EQ(cluster.Get(member, "k"), "v");
}

}  // namespace
}  // namespace conclave::server
