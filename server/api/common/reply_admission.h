// Lets requests that the main event loop answers wait until the budget has memory for their
// responses. A write waits before it enters the log, because its response cannot be built again.
// Called by the KV service.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "kvstore/command.h"
#include "kvstore/mvcc/request_keys.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"
#include "server/rpc/reply_account.h"

namespace conclave::server {

// The memory that a request has been granted, or null.
using ReplyGrant = std::shared_ptr<ReplyAccount>;

// Returns true, and releases the grant, if a response of `bytes` may be sent now.
bool HasMemoryFor(const ApiContext& context, const ReplyGrant& grant, uint64_t bytes);

// Calls `retry` with a grant of `bytes` in place of `grant`, unless the call is over by then. Ends
// the call with ErrTooManyRangeBytes if the wait fails.
void WaitForMemory(const ApiContext& context, const CallRef& call, ReplyGrant grant, uint64_t bytes,
                   uint64_t request_bytes, absl::AnyInvocable<void(const ReplyGrant&)> retry);

struct KeyWrite {
  kv::CommandKind kind;      // a put, a delete or a transaction
  std::string_view request;  // for the log
  std::string_view as_sent;
  uint64_t range_bytes = 0;  // of the results of its gets of several keys
  QuotaTicket ticket = nullptr;
};

// Replicates and answers a write as ProposeOnceAndReply does, when there is memory for the pairs
// that it returns. `keys` are those of the request.
void ProposeWithinBudget(const ApiContext& context, const CallRef& call, const KeyWrite& write,
                         const kv::RequestKeys& keys);

}  // namespace conclave::server
