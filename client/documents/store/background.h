// Runs slow work that has a result, such as parsing, on a backend's background thread. The
// coroutine runs on the backend's executor.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"

namespace conclave::config {

// Returns the result of `work`, or the error of Backend::RunInBackground. `work` must own what it
// uses.
template <typename T>
Co<absl::StatusOr<T>> InBackground(Backend& backend, std::function<absl::StatusOr<T>()> work) {
  const auto result = std::make_shared<absl::StatusOr<T>>();
  Co<absl::Status> run =
      backend.RunInBackground([result, work = std::move(work)] { *result = work(); });
  const absl::Status status = co_await run;
  if (!status.ok()) co_return status;
  co_return std::move(*result);
}

}  // namespace conclave::config
