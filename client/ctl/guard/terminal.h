// The controlling terminal, if there is one: which process group is in its foreground, and so may
// read it and gets its Ctrl-C. One thread.
#pragma once

#include <sys/types.h>

#include "base/posix_scoped_fd.h"

namespace conclave::ctl {

class Terminal {
 public:
  Terminal();

  bool exists() const { return fd_.valid(); }
  bool InForeground(pid_t group) const;
  // Also from the background, where it would stop others.
  void PutInForeground(pid_t group) const;

 private:
  const ScopedFd fd_;
};

}  // namespace conclave::ctl
