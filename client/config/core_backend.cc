#include "client/config/core_backend.h"

#include "client/core/key_calls.h"

namespace conclave::config {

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

Co<std::string> CoreBackend::User() { co_return ""; }

}  // namespace conclave::config
