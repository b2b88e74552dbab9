// The errors that the replica and the network return to their caller. The server replaces them with
// etcd's codes and texts, which its clients match. Plain values, any thread.
#pragma once

#include "absl/status/status.h"

namespace conclave::raft {

struct ErrorValues {
  absl::Status too_many_requests = absl::ResourceExhaustedError("too many pending requests");
  absl::Status request_too_large = absl::InvalidArgumentError("the request is too large");
  absl::Status peer_unreachable = absl::UnavailableError("there is no connection to the member");
  absl::Status timeout = absl::DeadlineExceededError("the request timed out");
  absl::Status timeout_without_leader =
      absl::UnavailableError("no leader accepted the request in time, so it was not applied");
  absl::Status timeout_after_leader_loss =
      absl::DeadlineExceededError("the request timed out after the leader was lost");
  absl::Status not_leader = absl::FailedPreconditionError("this member is not the leader");
  absl::Status member_exists = absl::AlreadyExistsError("the member exists");
  absl::Status member_not_found = absl::NotFoundError("there is no such member");
  absl::Status bad_transferee = absl::FailedPreconditionError("the member is not a voter");
  absl::Status transfer_timeout = absl::DeadlineExceededError("the member did not become leader");
};

}  // namespace conclave::raft
