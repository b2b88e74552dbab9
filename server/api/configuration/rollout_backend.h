// Runs transactions for a rollout without a client's call: as the user who handed the rollout over,
// or as the member itself. Reads run on a read thread. On the main event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/co.h"
#include "client/documents/store/backend.h"
#include "kvstore/principal.h"
#include "server/api/common/service.h"

namespace conclave::server {

// Calls `start`, and returns the value that it passes to its argument. Always resumes in a task of
// its own, so the caller does not continue inside the stage that has answered.
template <typename T>
Co<T> AwaitPosted(Executor* lane, std::function<void(std::function<void(T)>)> start) {
  Callback<T> answer([&](const std::function<void(T)>& done) {
    start([lane, done](T value) {
      lane->Post([done, value = std::move(value)]() mutable { done(std::move(value)); });
    });
  });
  T value = co_await answer;
  co_return value;
}

class RolloutBackend final : public config::Backend {
 public:
  // Puts `key_prefix` before every key. If `audit_method` is not empty, the audit log gets each
  // write under that name.
  RolloutBackend(const ApiContext& context, const kv::Principal& principal,
                 std::string key_prefix = "", std::string_view audit_method = "")
      : context_(context),
        user_(principal.user),
        auth_revision_(principal.revision),
        key_prefix_(std::move(key_prefix)),
        audit_method_(audit_method) {}

  // Applies the permissions, the quota and alarms, but no rate limits. Does not retry.
  Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Retry retry) override;
  // Uses the queue `config_checks`. Returns ErrTooManyRequests if that is full.
  Co<absl::Status> RunInBackground(std::function<void()> work) override;
  Co<std::string> User() override { co_return user_; }
  std::int64_t WallMilliseconds() override { return context_.node->clock().WallMilliseconds(); }

  // Returns the keys of one range.
  Co<absl::StatusOr<Listing>> List(Keys keys, ListOptions options = {});
  // Replicates a command, which is authorized when it is applied.
  Co<kv::ApplyResult> Propose(kv::CommandKind kind, std::string request);
  // Returns PermissionDenied, with the user and the cause, unless the user still exists and may
  // read, or else write, the keys.
  absl::Status Authorize(const Keys& keys, bool write) const;

 private:
  kv::Principal principal() const;
  Co<absl::StatusOr<etcdserverpb::TxnResponse>> Read(etcdserverpb::TxnRequest request);
  Co<absl::StatusOr<etcdserverpb::TxnResponse>> Write(etcdserverpb::TxnRequest request);

  const ApiContext context_;
  const std::string user_;
  const uint64_t auth_revision_;
  const std::string key_prefix_;
  const std::string audit_method_;
};

}  // namespace conclave::server
