#include "client/config/core_backend.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/key_calls.h"
#include "client/proto/features.pb.h"

namespace conclave::config {

// A publish goes on without the user's name after this time.
constexpr Duration kUserTimeout = Seconds(2);

Co<absl::StatusOr<TxnResult>> CoreBackend::Commit(Txn txn, Retry retry) {
  const auto repeat = retry == Retry::kSafe ? core::Repeat::kFreely : core::Repeat::kByIdentity;
  return core::Commit(*core_, std::move(txn), repeat, timeout_);
}

Co<absl::Status> CoreBackend::RunInBackground(std::function<void()> work) {
  return core::Aside<absl::Status>(*core_, aside_, [work = std::move(work)] {
    work();
    return absl::OkStatus();
  });
}

std::string CoreBackend::NewUpdateId() { return fmt::format("{:016x}", core_->random().Next()); }

Co<std::string> CoreBackend::User() {
  const Duration limit = std::min(timeout_, kUserTimeout);
  core::Calls& calls = core_->calls();
  if (!calls.user().empty()) {
    Co<absl::StatusOr<std::string>> connect = calls.Connect(limit);
    const absl::StatusOr<std::string> token = co_await connect;
    // A login gives no token while authentication is disabled.
    co_return token.ok() && token->empty() ? std::string() : calls.user();
  }
  // Only the server knows the user of a token or a certificate. etcd returns Unimplemented.
  core::CallSpec spec{.method = "/conclavepb.Caller/Get", .message = "", .timeout = limit};
  auto ask = core_->Call<wire::CallerResponse>(std::move(spec));
  const absl::StatusOr<wire::CallerResponse> caller = co_await ask;
  co_return caller.ok() ? caller->user() : std::string();
}

}  // namespace conclave::config
