// What raft's messages carry for the state machine, judged before it reaches a log: an entry that
// cannot be applied would end every member that holds it. The core judges all else
// (raft/core/message_check.h). Pure, any lane.
#pragma once

#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "raft/core/message.h"

namespace conclave::server {

using CommandCheck = absl::FunctionRef<absl::Status(std::string_view command)>;

// OK if `check` accepts every command in `message`; else which cannot, and why.
absl::Status CheckPayloads(const raft::Message& message, CommandCheck check);

}  // namespace conclave::server
