#include "base/net/locked_memory.h"

#include <sys/mman.h>
#include <sys/resource.h>

#include <cerrno>

#include "base/net/system_error.h"
#include "fmt/format.h"

namespace conclave::server {

absl::Status LockMemory() {
  const rlimit all = {.rlim_cur = RLIM_INFINITY, .rlim_max = RLIM_INFINITY};
  const bool may = ::setrlimit(RLIMIT_MEMLOCK, &all) == 0;
  // Stacks and arenas are mapped far larger than they become, so pages are locked as they are used.
  if (may && ::mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("--memory-mlock: expected an unlimited RLIMIT_MEMLOCK (LimitMEMLOCK=infinity in "
                  "systemd, or ulimit -l): {}",
                  SystemWords(errno)));
}

}  // namespace conclave::server
