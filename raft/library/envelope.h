// The commands that the library writes to the log: those of the user, and its own for the member
// table (docs/internals/storage.md). Pure functions, any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/bytes.h"
#include "base/types.h"
#include "raft/core/entry.h"

namespace conclave::raft::library {

struct Envelope {
  // The numbers are stored. Never change or reuse one.
  enum class Kind : uint8_t {
    kUser = 1,     // the body is the user's command
    kStarted = 2,  // the proposer has started, and the body is its data ID (8 bytes)
    kAdd = 3,      // the subject is a new member, and the body its address
    kPromote = 4,
    kRemove = 5,
    kAddLearner = 6,  // like kAdd, for a member that is not promoted
    kAllowVote = 7,   // the subject is a learner that may now be promoted
    // The subject becomes the only member, at the address in the body. The request ID is the
    // new MemberTable::recovery_id.
    kRecover = 8,
  };

  Kind kind = Kind::kUser;
  NodeId proposer = {};
  uint64_t request_id = 0;
  NodeId subject = {};
  std::string_view body = {};
};

Bytes EncodeEnvelope(const Envelope& envelope);
// Returns DataLoss if `bytes` are no envelope. The body points into them.
absl::StatusOr<Envelope> DecodeEnvelope(std::string_view bytes);
// Returns the envelope of a command or a configuration change. Any other entry gives an error.
absl::StatusOr<Envelope> EnvelopeOf(const Entry& entry);

}  // namespace conclave::raft::library
