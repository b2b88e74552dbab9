// The payload of a log entry: a fixed header, then the client's request exactly as it came off the
// wire, so that a put is copied into the log once and never encoded again. Written by server/api,
// read by Store::Apply. Any lane.
//
//   byte 0      CommandKind; plus 128 if the client gave the request an identity, plus 64 if a
//               principal is named
//   bytes 1-8   proposer, little-endian: the member whose client asked
//   bytes 9-16  request id, little-endian: unique among that member's requests over all its runs
//   with an identity: the size of its id (1), its id, its fingerprint, little-endian (8)
//   with a principal: its revision, little-endian (8), the size of its name (varint), its name
//   the rest    the request as a Protobuf message of the kind
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/bytes.h"
#include "google/protobuf/message_lite.h"
#include "kvstore/principal.h"
#include "kvstore/request_identity.h"

namespace conclave::kv {

// Numbers are on disk: never change or reuse one. All are below 64.
enum class CommandKind : uint8_t {
  kPut = 1,               // etcdserverpb.PutRequest
  kDeleteRange = 2,       // etcdserverpb.DeleteRangeRequest
  kTxn = 3,               // etcdserverpb.TxnRequest
  kCompact = 4,           // etcdserverpb.CompactionRequest
  kLeaseGrant = 5,        // etcdserverpb.LeaseGrantRequest, its id and TTL final
  kLeaseRevoke = 6,       // etcdserverpb.LeaseRevokeRequest
  kMemberAttributes = 7,  // etcdserverpb.Member: id, name, clientURLs as the member publishes them
  kAlarm = 8,             // etcdserverpb.AlarmRequest, ACTIVATE or DEACTIVATE
  // Of these, all but the update come as the context of a change of the raft configuration.
  kMemberAdd = 9,         // etcdserverpb.Member: id, peerURLs, isLearner
  kMemberRemove = 10,     // etcdserverpb.MemberRemoveRequest
  kMemberPromote = 11,    // etcdserverpb.MemberPromoteRequest
  kMemberUpdate = 12,     // etcdserverpb.MemberUpdateRequest
  kLeaseCheckpoint = 13,  // etcdserverpb.LeaseCheckpointRequest, from the leader itself
  kQuotaAlarm = 14,       // etcdserverpb.AlarmRequest, ACTIVATE; its member will lift it
  kDivergenceAlarm =
      15,  // etcdserverpb.AlarmRequest of CORRUPT, from the leader (docs/internals/integrity.md)
  // Only once every member understands it: one that does not ends when it applies it.
  kAuth = 16,  // conclavepb.AuthChange
  // Likewise. Has no request; see AuthStore::Upgrade.
  kAuthUpgrade = 17,
  kRoster = 18,  // conclavepb.RosterChange, only once every member supports it
  kTree = 19,    // kvstore/tree/tree_command.h, likewise
  // conclavepb.RaiseRevisionRequest, likewise.
  kRaiseRevision = 20,
};

struct CommandHeader {
  CommandKind kind = CommandKind::kPut;
  uint64_t proposer = 0;
  uint64_t request_id = 0;
};

inline constexpr size_t kCommandHeaderBytes = 17;

// Whether a client may give such a request an identity: all that change keys or leases.
bool TakesIdentity(CommandKind kind);

// An identity has an id as IsRequestId wants it, and is only for a kind that takes one.
Bytes EncodeCommand(const CommandHeader& header, std::string_view request,
                    const RequestIdentity& identity = {}, const Principal& principal = {});

struct Command {
  CommandHeader header;
  RequestIdentity identity;  // points into the entry
  Principal principal;       // points into the entry
  std::string_view request;  // points into the entry
};
// DataLoss if the bytes are no command: the log is checksummed, so that is a bug or a newer
// version's log.
absl::StatusOr<Command> DecodeCommand(std::string_view payload);

// Of a payload that is not empty. Cheap.
CommandKind KindOf(std::string_view payload);

// How many messages may be nested in what the store has written, such as a transaction in the log
// and its kept result (Protobuf itself stops at 100). A client's request may have a few less, for
// its result is a little deeper.
inline constexpr int kNestedMax = 1000;
inline constexpr int kNestedInRequestMax = kNestedMax - 10;  // some 500 transactions
// False if the bytes are no such message, or it is deeper. Use it for every message that a
// client or a peer has made: unknown fields can nest in a message of any type.
bool ParseNested(std::string_view bytes, int nested_max, google::protobuf::MessageLite& message);

// The key that a put or a delete is of, or the first comparison of a transaction, where it stands
// as every encoder writes it; else empty, as for a command with an identity. For hints: it costs
// next to nothing.
std::string_view FirstKey(std::string_view payload);

}  // namespace conclave::kv
