// A raft message of another member, from its bytes to what this member does because of it.
#include <string>
#include <variant>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/command.h"
#include "kvstore/command_check.h"
#include "kvstore/proto/rpc.pb.h"
#include "raft/core/core.h"
#include "raft/replica/payload_check.h"
#include "raft/transport/codec.h"

namespace conclave::fuzz::raft_message {
namespace {

using raft::Core;
using raft::Entry;
using raft::LogIndex;
using raft::Message;
using raft::Term;

constexpr raft::NodeId kSelf{1}, kPeer{2};
constexpr Instant kNow{Seconds(10)};

std::string Encoded(const Message& message) {
  std::string bytes;
  raft::EncodeMessage(message, bytes);
  return bytes;
}

// It means the same once it is encoded again, by whichever member passes it on.
void MustLast(const Message& message) {
  const absl::StatusOr<Message> again = raft::DecodeMessage(Bytes::Copy(Encoded(message)));
  CHECK(again.ok() && *again == message);
}

template <typename Request>
bool Parses(std::string_view bytes) {
  Request request;
  return kv::ParseNested(bytes, kv::kNestedMax, request);
}

// The check of payloads passes most commands without parsing them. Applying them does parse them.
void MustApply(std::string_view payload) {
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(payload);
  CHECK(command.ok());
  switch (command->header.kind) {
    case kv::CommandKind::kPut:
      CHECK(Parses<etcdserverpb::PutRequest>(command->request));
      break;
    case kv::CommandKind::kDeleteRange:
      CHECK(Parses<etcdserverpb::DeleteRangeRequest>(command->request));
      break;
    case kv::CommandKind::kTxn:
      CHECK(Parses<etcdserverpb::TxnRequest>(command->request));
      break;
    case kv::CommandKind::kLeaseGrant:
      CHECK(Parses<etcdserverpb::LeaseGrantRequest>(command->request));
      break;
    default:
      break;
  }
}

raft::RecoveredState Recovered() {
  raft::RecoveredState recovered;
  recovered.configuration.voters = {kSelf, kPeer, raft::NodeId(3)};
  recovered.hard_state.term = Term(2);
  for (uint64_t index = 1; index <= 3; ++index) {
    recovered.entries.push_back(
        {Term(index == 3 ? 2 : 1), LogIndex(index), raft::EntryKind::kNoop, {}});
  }
  recovered.applied = LogIndex(1);
  return recovered;
}

// Everybody votes for it.
void Lead(Core& core) {
  core.Step(kNow, raft::Woke{});
  while (!core.leading()) {
    raft::Output output = core.TakeOutput();
    std::vector<Message>& asked = output.messages;
    if (output.append) {
      asked.insert(asked.end(), output.append->after_durable.begin(),
                   output.append->after_durable.end());
      core.Step(kNow, raft::Appended{output.append->write});
    }
    CHECK(!asked.empty());
    for (const Message& message : asked) {
      const auto* request = std::get_if<raft::VoteRequest>(&message.body);
      if (request == nullptr) continue;
      const raft::VoteResponse yes{.pre_vote = request->pre_vote, .granted = true};
      core.Step(kNow, raft::Received{{message.to, kSelf, message.term, yes}});
    }
  }
  core.TakeOutput();
}

void Hear(bool leading, const Message& message) {
  Core core({.id = kSelf}, Recovered(), /*seed=*/1, Instant{});
  if (leading) Lead(core);
  const LogIndex last = core.last_index();
  const LogIndex commit = core.commit();
  core.Step(kNow, raft::Received{message});
  CHECK(core.CheckInvariants() == std::nullopt);
  CHECK(core.commit() >= commit);
  const raft::Output output = core.TakeOutput();
  // Its term may count all the same: any other message could have brought that.
  CHECK(output.refused.empty() || (core.last_index() == last && core.commit() == commit));
  for (const Message& answer : output.messages) MustLast(answer);
  if (!output.append) return;
  for (const Message& answer : output.append->after_durable) MustLast(answer);
  for (const Entry& entry : output.append->entries) {
    if (entry.kind == raft::EntryKind::kCommand) MustApply(entry.payload.view());
  }
}

void Run(std::string_view input) {
  const bool leading = TakeByte(&input) % 2 == 1;
  absl::StatusOr<Message> message = raft::DecodeMessage(Bytes::Copy(input));
  if (!message.ok()) return;
  MustLast(*message);
  if (!server::CheckPayloads(*message, kv::CheckCommand).ok()) return;
  // The connection has seen to that.
  message->from = kPeer;
  message->to = kSelf;
  Hear(leading, *message);
}

std::vector<raft::MessageBody> Bodies() {
  etcdserverpb::TxnRequest txn;
  txn.add_compare()->set_key("a");
  txn.add_success()->mutable_request_put()->set_key("a");
  const Bytes command =
      kv::EncodeCommand({.kind = kv::CommandKind::kTxn, .proposer = 2}, txn.SerializeAsString());
  const Bytes change = Bytes::Copy(raft::EncodeConfigurationEntry({{kSelf, kPeer}, {}, {}}, ""));
  raft::AppendRequest append{.prev_index = LogIndex(2),
                             .prev_term = Term(1),
                             .commit = LogIndex(3),
                             .round = 1,
                             .everywhere = LogIndex(1),
                             .entries = {}};
  append.entries = {{Term(2), LogIndex(3), raft::EntryKind::kCommand, command},
                    {Term(3), LogIndex(4), raft::EntryKind::kConfiguration, change}};
  raft::ProposeRequest propose;
  propose.proposals = {{.id = raft::ProposalId(1), .payload = command, .changes = {}},
                       {.id = raft::ProposalId(2),
                        .payload = {},
                        .changes = {{raft::MemberChangeKind::kRemove, raft::NodeId(3)}}}};
  return {
      append,
      propose,
      raft::VoteRequest{.last_index = LogIndex(3), .last_term = Term(2)},
      raft::VoteResponse{.granted = true},
      raft::AppendResponse{
          .accepted = true, .index = LogIndex(3), .hint_index = {}, .hint_term = {}, .round = 1},
      raft::Heartbeat{.commit = LogIndex(2), .round = 1, .everywhere = LogIndex(1)},
      raft::HeartbeatResponse{.round = 1},
      raft::ReadIndexRequest{raft::ReadId(1)},
      raft::ReadIndexResponse{raft::ReadId(1), true, LogIndex(2)},
      raft::ProposeResponse{raft::RejectReason::kTooMany, {raft::ProposalId(1)}},
      raft::TimeoutNow{},
      raft::SnapshotOffer{LogIndex(9)}};
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  for (const raft::MessageBody& body : Bodies()) {
    for (const char leading : {'\0', '\1'}) {
      seeds.push_back(leading + Encoded({kPeer, kSelf, Term(3), body}));
    }
  }
  return seeds;
}

const AddTarget added({.name = "raft_message", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::raft_message
