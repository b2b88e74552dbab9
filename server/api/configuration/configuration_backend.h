// Runs the client library's code for reading and publishing configurations inside a member, on
// behalf of a call and with its caller's permissions. On the raft lane.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/co.h"
#include "client/documents/store/backend.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"

namespace conclave::server {

class CallerBackend final : public config::Backend {
 public:
  CallerBackend(const ApiContext& context, CallRef call)
      : context_(context), call_(std::move(call)) {}

  // Makes an inner call of KV/Txn (inner_call.h), so permissions, the quota and alarms apply, but
  // rate limits and the audit log see only the outer call. Does not retry.
  Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Retry retry) override;
  // Uses the queue `config_checks`. Returns ErrTooManyRequests if that is full.
  Co<absl::Status> RunInBackground(std::function<void()> work) override;
  // Returns the principal that admission has set on the call.
  Co<std::string> User() override;
  std::size_t UpdateBytesMax() const override { return std::size_t{8} << 20; }
  std::int64_t WallMilliseconds() override;

  const ApiContext& context() const { return context_; }
  kv::Principal principal() const { return call_->principal(); }
  // Returns the store's revision after the last transaction, or 0 before the first.
  std::int64_t revision() const { return revision_; }

 private:
  const ApiContext context_;
  const CallRef call_;
  std::int64_t revision_ = 0;
};

// Returns a coroutine that finishes the call. It must not be a coroutine itself (base/co.h).
// It is kept, with what it captures, as long as the coroutine.
using ConfigBody = absl::AnyInvocable<Co<void>(CallerBackend&)>;

// Starts the coroutine and destroys it when the call is over, also if the client cancels the call.
// Sets the call's handler, so `call` must be open and have none.
void RunWithConfigBackend(const ApiContext& context, const CallRef& call, ConfigBody body);

}  // namespace conclave::server
