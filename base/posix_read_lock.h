// The reader's side of PosixFileSystem::Lock. It creates no file, and works on a read-only disk.
// Used to read the data directory of a stopped member. Any thread.
#pragma once

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <string>

#include "base/posix_scoped_fd.h"

namespace conclave {

// Returns false if a process has locked `directory`. Otherwise keeps it from being locked while
// `lock` lives, provided that it has a readable lock file.
inline bool LockForReading(const std::string& directory, ScopedFd& lock) {
  lock.Reset(::open((directory + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC));
  return !lock.valid() || ::flock(lock.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

}  // namespace conclave
