// A callback that runs exactly once. If it is destroyed before, as when its node stops, it reports
// Cancelled. Used by one thread at a time.
#pragma once

#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"

namespace conclave::raft::library {

inline absl::Status Stopped() { return absl::CancelledError("the node was stopped"); }

// `Result` is absl::Status or an absl::StatusOr.
template <typename Result>
class Reply {
 public:
  explicit Reply(absl::AnyInvocable<void(Result)> done) : done_(std::move(done)) {}
  Reply(Reply&& other) noexcept : done_(std::exchange(other.done_, nullptr)) {}
  Reply& operator=(Reply&&) = delete;
  ~Reply() {
    if (done_) done_(Stopped());
  }

  void operator()(Result result) { std::exchange(done_, nullptr)(std::move(result)); }

 private:
  absl::AnyInvocable<void(Result)> done_;
};

}  // namespace conclave::raft::library
