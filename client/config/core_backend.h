// Reads and publishes configurations through a client's connection to the store. Its functions run
// on the client's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "client/core/aside.h"
#include "client/core/core.h"
#include "client/documents/store/backend.h"

namespace conclave::config {

class CoreBackend : public Backend {
 public:
  // `timeout` limits each call. Reading needs no `aside`.
  CoreBackend(core::Core* core, Duration timeout, core::RunAside aside = {})
      : core_(core), timeout_(timeout), aside_(std::move(aside)) {}

  Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Retry retry) override;
  Co<absl::Status> RunInBackground(std::function<void()> work) override;
  // Returns the login name, or asks the server. Returns an empty string if that fails.
  Co<std::string> User() override;
  std::string NewUpdateId() override;
  std::int64_t WallMilliseconds() override { return core_->clock().WallMilliseconds(); }

 private:
  core::Core* const core_;
  const Duration timeout_;
  const core::RunAside aside_;
};

}  // namespace conclave::config
