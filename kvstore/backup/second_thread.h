// Runs one task at a time on another thread, while its owner prepares the next one. The thread
// starts with the first task.
#pragma once

#include <future>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/posix_executor.h"

namespace conclave::kv {

class SecondThread {
 public:
  // Requires a Wait since the last Start.
  void Start(absl::AnyInvocable<absl::Status()> task) {
    if (!thread_) thread_.emplace("restore");
    std::packaged_task<absl::Status()> packaged(std::move(task));
    result_ = packaged.get_future();
    thread_->Post(std::move(packaged));
  }
  // Returns the result of the task that is running, or OK if there is none.
  absl::Status Wait() { return result_.valid() ? result_.get() : absl::OkStatus(); }

 private:
  std::future<absl::Status> result_;
  std::optional<PosixExecutor> thread_;  // waits for its task when it is destroyed
};

}  // namespace conclave::kv
