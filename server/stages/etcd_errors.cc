#include "server/stages/etcd_errors.h"

#include "kvstore/errors.h"

namespace conclave::server {

raft::ErrorValues EtcdErrors() {
  return {.too_many_requests = kv::ErrTooManyRequests(),
          .request_too_large = kv::ErrRequestTooLarge(),
          .peer_unreachable = kv::ErrNoLeader(),
          .timeout = kv::ErrTimeout(),
          .timeout_without_leader = absl::DeadlineExceededError("context deadline exceeded"),
          .timeout_after_leader_loss = kv::ErrTimeoutDueToLeaderFail(),
          .not_leader = kv::ErrNotLeader(),
          .member_exists = kv::ErrMemberExists(),
          .member_not_found = kv::ErrMemberNotFound(),
          .bad_transferee = kv::ErrBadLeaderTransferee(),
          .transfer_timeout = kv::ErrTimeoutLeaderTransfer()};
}

}  // namespace conclave::server
