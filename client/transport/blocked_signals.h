// Keeps the program's signals away from the library's threads. A new thread inherits the signal
// mask of its creator, so the library creates its threads while a BlockedSignals exists.
#pragma once

#include <pthread.h>

#include <csignal>
#include <initializer_list>

namespace conclave::core {

// Blocks all asynchronous signals in the calling thread, and restores its mask when destroyed.
class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    // A thread causes these itself. Crash handlers must run, and a callback that writes to a closed
    // pipe must get the same result as any other code of the program.
    for (const int own :
         {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPIPE, SIGSEGV, SIGSYS, SIGTRAP, SIGXFSZ}) {
      sigdelset(&blocked, own);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_;
};

}  // namespace conclave::core
