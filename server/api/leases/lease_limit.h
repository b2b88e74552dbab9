// Keeps each lease small enough to be revoked within the memory limit. An expiry cannot be
// rejected, and every member applies it, again after each restart. So the put that would make a
// lease too large is rejected before it enters the log. On the main event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/mvcc/request_keys.h"
#include "server/rpc/call.h"
#include "server/stages/node.h"

namespace conclave::server {

class LeaseLimit {
 public:
  struct LargeLease {
    int64_t id = 0;
    int64_t keys = 0;
    int64_t percent = 0;  // of the limit, rounded up
  };

  // Returns the leases that have reached 80% of this member's limit.
  static std::vector<LargeLease> LargeLeases(Node& node);

  explicit LeaseLimit(Node* node) : node_(node) {}

  // Returns InvalidArgument if the new keys of `request` take a lease past the limit, and
  // ErrTooManyRequests if they might together with unfinished puts. Otherwise they count as
  // unfinished for as long as `call` exists and is open.
  absl::Status Admit(const CallRef& call, const kv::RequestKeys& request);

 private:
  struct Unfinished {
    std::weak_ptr<Call> call;
    int64_t lease = 0;
    uint64_t memory = 0;
  };

  void ForgetFinished();

  Node* const node_;
  std::deque<Unfinished> unfinished_;
  std::map<int64_t, uint64_t> unfinished_memory_;  // by lease
};

}  // namespace conclave::server
