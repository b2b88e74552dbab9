// Commands that a peer has sent and that CheckCommand lets into the log. No service has validated
// them, and the store must apply them all the same.
//
// Each is a byte for its kind, whose highest bit adds a request id, and the request
// (take_message.h).
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/take_message.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/command_check.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/store.h"
#include "kvstore/tree/test_requests.h"
#include "kvstore/tree/tree_command.h"

namespace conclave::fuzz::log_commands {
namespace {

using kv::CommandKind;

constexpr int kCommandsMax = 32;
constexpr uint8_t kWithRequestId = 128;
using Kind = std::pair<CommandKind, const google::protobuf::Descriptor* (*)()>;
constexpr Kind kKinds[] = {
    {CommandKind::kPut, etcdserverpb::PutRequest::descriptor},
    {CommandKind::kLeaseGrant, etcdserverpb::LeaseGrantRequest::descriptor},
    {CommandKind::kDeleteRange, etcdserverpb::DeleteRangeRequest::descriptor},
    {CommandKind::kTxn, etcdserverpb::TxnRequest::descriptor},
    {CommandKind::kCompact, etcdserverpb::CompactionRequest::descriptor},
    {CommandKind::kLeaseRevoke, etcdserverpb::LeaseRevokeRequest::descriptor},
    {CommandKind::kLeaseCheckpoint, etcdserverpb::LeaseCheckpointRequest::descriptor},
    {CommandKind::kAlarm, etcdserverpb::AlarmRequest::descriptor},
    {CommandKind::kQuotaAlarm, etcdserverpb::AlarmRequest::descriptor},
    {CommandKind::kDivergenceAlarm, etcdserverpb::AlarmRequest::descriptor},
    {CommandKind::kMemberAttributes, etcdserverpb::Member::descriptor},
    {CommandKind::kMemberAdd, etcdserverpb::Member::descriptor},
    {CommandKind::kMemberRemove, etcdserverpb::MemberRemoveRequest::descriptor},
    {CommandKind::kMemberPromote, etcdserverpb::MemberPromoteRequest::descriptor},
    {CommandKind::kMemberUpdate, etcdserverpb::MemberUpdateRequest::descriptor},
    {CommandKind::kAuth, conclavepb::AuthChange::descriptor}};
// A longer table would change the meaning of the saved corpus, so this kind has one byte value.
constexpr uint8_t kRosterChoice = 127;
constexpr Kind kRosterKind = {CommandKind::kRoster, conclavepb::RosterChange::descriptor};
constexpr uint8_t kTreeChoice = 126;  // followed by a size and the command

Bytes TakeCommand(std::string_view* input) {
  const uint8_t choice = TakeByte(input);
  if (choice == kTreeChoice) {
    const size_t size = TakeByte(input);
    const std::string_view request = input->substr(0, size);
    input->remove_prefix(request.size());
    return kv::EncodeCommand({.kind = CommandKind::kTree}, request);
  }
  const auto& [kind, type] =
      choice == kRosterChoice ? kRosterKind : kKinds[choice % std::size(kKinds)];
  const std::string request = TakeMessage(input, *type());
  kv::RequestIdentity identity;
  if ((choice & kWithRequestId) && kv::TakesIdentity(kind)) {
    identity = {.id = "0123456789abcdef", .fingerprint = kv::FingerprintOf(request)};
  }
  return kv::EncodeCommand({.kind = kind}, request, identity, kv::Principal::Member());
}

std::unique_ptr<kv::Store> Open(kv::Engine& engine) {
  etcdserverpb::Member member;
  member.set_id(1);
  return kv::Store::Open(&engine, {}, {member}).value();
}

void Apply(kv::Store& store, const Bytes& command, bool want_response) {
  store.Apply(store.applied_index() + 1, /*term=*/1, command.view(), want_response);
  store.Commit();
  while (store.CompactStep()) continue;
}

// One member answers the client. The other does not, and restarts after every command.
void Run(std::string_view input) {
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer quiet;  // Protobuf logs each string that is not UTF-8
#endif
  kv::MemoryEngine engine, other_engine;
  const std::unique_ptr<kv::Store> store = Open(engine);
  for (int count = 0; count < kCommandsMax && !input.empty(); ++count) {
    const Bytes command = TakeCommand(&input);
    if (!kv::CheckCommand(command.view()).ok()) continue;
    Apply(*store, command, /*want_response=*/true);
    Apply(*Open(other_engine), command, /*want_response=*/false);
  }
  const std::unique_ptr<kv::Store> other = Open(other_engine);
  CHECK(store->chain() == other->chain() && store->Hash() == other->Hash());
  CHECK(store->KeptBytes() == other->KeptBytes() && store->Stats().keys == other->Stats().keys);
}

std::string TreeSeed() {
  using kv::tree::Action;
  const std::string create = kv::tree::requests::Create("/a", "1", kv::tree::requests::kEphemeral);
  const kv::tree::Command commands[] = {
      {.action = Action::kEnable},
      {.action = Action::kOpen, .session = 1, .timeout_ms = 1},
      {.session = 1, .connection = 3, .caller = {{"ip", "::1"}}, .items = {create}},
      {.action = Action::kReap, .items = {"/a"}},
      {.action = Action::kResume, .session = 1, .connection = 3},
      {.action = Action::kClose, .session = 1, .connection = 5}};
  std::string seed;
  for (const kv::tree::Command& command : commands) {
    const std::string bytes = kv::tree::EncodeTreeCommand(command);
    seed += std::string{kTreeChoice, static_cast<char>(bytes.size())} + bytes;
  }
  return seed;
}

std::vector<std::string> Seeds() {
  const std::string grant = {1, 1, 2, 2, 1, 0};
  const std::string put = {0, 1, kTextA, 2, kTextB, 3, 1, 0};
  std::vector<std::string> seeds = {TreeSeed()};
  for (size_t i = 0; i < std::size(kKinds); ++i) {
    seeds.push_back(grant + put + put + static_cast<char>(i) + AllFields(*kKinds[i].second()));
  }
  return seeds;
}

const AddTarget added({.name = "log_commands", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::log_commands
