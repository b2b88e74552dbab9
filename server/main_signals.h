// The signals of the server. SIGTERM and SIGINT cause a clean stop. A second signal ends the
// process at once, as does a first one after Detach. Fatal signals are reported.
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

// ---- main_crash.cc ----
// Reports a crash of the server. The handler runs on the thread that crashed. Only the main thread
// has a spare stack for it, so a stack overflow on another thread is not reported.

// Makes a fatal signal, such as SIGSEGV or SIGABRT, write its name and a stack trace to standard
// error and then to the log. The process still dies of the signal. Call it first in main.
void ReportCrashes(const char* program);

}  // namespace conclave::server
