// Work that takes too long for the lane that everybody needs, done on another thread. Each client
// address has its turn: who asks for ten thousand pieces a second delays nobody but himself.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"

namespace conclave::server {

struct WorkQueueOptions {
  // Those whose turn has not come; one more is worked on.
  size_t waiting_of_address_max = 16;
  size_t waiting_max = 4096;
};

// On one lane; the work is done on `background`, which may block. Both must outlive what
// `background` was given.
class WorkQueue {
 public:
  using Work = absl::AnyInvocable<void()>;
  using Done = absl::AnyInvocable<void(const absl::Status&)>;
  using Wanted = absl::AnyInvocable<bool()>;

  WorkQueue(const WorkQueueOptions& options, Executor* lane, Executor* background);
  // Nothing begins after this, no `done` either. Work under way cannot be stopped, so it must own
  // what it uses.
  ~WorkQueue();
  WorkQueue(const WorkQueue&) = delete;
  WorkQueue& operator=(const WorkQueue&) = delete;

  // Runs `work` there when it is the turn of `address`, then `done` with OK here.
  // ErrTooManyRequests at once if too much of that address, or of all, waits already; `done` never
  // runs within this call. If `wanted` returns false when the turn has come, the work is skipped
  // and `done` gets Cancelled.
  void Run(std::string_view address, Work work, Done done, Wanted wanted = nullptr);
  // Whether Run would take more work of the address. For who has something to do before.
  bool HasRoomFor(std::string_view address) const;

 private:
  struct Waiting {
    Work work;
    Done done;
    Wanted wanted;
  };
  struct Life;  // shared with tasks that may run when this is gone

  // Hands on the work whose turn it is, if none is under way.
  void BeginNext();
  void Finish(bool skipped);

  const WorkQueueOptions options_;
  Executor* const lane_;
  Executor* const background_;
  std::map<std::string, std::deque<Waiting>, std::less<>> waiting_;  // by address; none is empty
  std::deque<std::string> turns_;  // the addresses of waiting_, the next one first
  size_t waiting_count_ = 0;
  Done done_;  // of the work under way; empty if there is none
  std::shared_ptr<Life> life_;
};

}  // namespace conclave::server
