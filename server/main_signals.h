// Turns SIGTERM and SIGINT into a clean stop of the server. A second signal ends the process at
// once, as does a first one after Detach.
#pragma once

#include <memory>

#include "base/executor.h"

namespace conclave::server {

// Makes the signals end the first process of a container, for which the kernel would discard them,
// until a StopOnSignal takes over.
void ExitOnSignalAsInit();

class StopOnSignal {
 public:
  // Blocks the signals in this thread and in all that it starts later, so create it first.
  StopOnSignal();

  // Runs `stop` on `executor` when the signal arrives, unless Detach has been called by then.
  void Attach(Executor* executor, Task stop);
  void Detach();

  // Returns true if a signal has arrived, even if its task has not run.
  bool received() const;

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
};

}  // namespace conclave::server
