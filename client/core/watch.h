// Follows a range of keys across lost connections. It returns the current state first, if that was
// requested, and then every revision once. Lane only; one coroutine reads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/core/patience.h"
#include "client/core/shared_watch_stream.h"
#include "client/proto/rpc.pb.h"
#include "conclave/watch.h"

namespace conclave::core {

class Watch {
 public:
  Watch(Core* core, Keys keys, WatchOptions options);

  // Returns the next changes, or an error that retrying cannot mend.
  Co<absl::StatusOr<Changes>> Next();

 private:
  Co<absl::StatusOr<Changes>> ReadState();
  Co<absl::StatusOr<Changes>> ReadEvents();
  void Subscribe();
  // Lets the restore detector tell a restored cluster from a member that only lags behind.
  Co<absl::Status> CheckForRestore();

  Core* const core_;
  const Keys keys_;
  const bool starts_from_state_;
  const bool previous_;
  int64_t next_revision_;             // 0: the state must be read
  std::optional<uint64_t> restores_;  // the count for which `next_revision_` is valid
  int64_t seen_revision_ = 0;         // the highest that the client had seen when it subscribed
  Signal changed_;
  std::unique_ptr<SharedWatchStream::Subscription> subscription_;
  Backoff pause_;
};

}  // namespace conclave::core
