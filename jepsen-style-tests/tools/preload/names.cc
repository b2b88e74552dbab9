// The hooks of libconclave_faults.so that create, rename and remove names. They only feed the undo
// journal (journal.h). The hook for unlink is in disk.cc, because it also frees space.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdio>

#include "jepsen-style-tests/tools/preload/journal.h"
#include "jepsen-style-tests/tools/preload/next.h"

namespace conclave::preload {

namespace {

// Opens a file. `rest` holds the mode if the flags need one.
int OpenWithJournal(int at, const char* path, int flags, va_list rest) {
  const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  const mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
  const JournalLock lock = BeforeOpen(at, path, flags);
  return NEXT(openat64)(at, path, flags, mode);
}

}  // namespace

extern "C" {

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = OpenWithJournal(AT_FDCWD, path, flags, rest);
  va_end(rest);
  return fd;
}

int open64(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int fd = OpenWithJournal(AT_FDCWD, path, flags, rest);
  va_end(rest);
  return fd;
}

int mkdir(const char* path, mode_t mode) {
  const JournalLock lock = BeforeOpen(AT_FDCWD, path, O_CREAT);
  return NEXT(mkdir)(path, mode);
}

int rename(const char* from, const char* to) {
  const JournalLock lock = BeforeRename(AT_FDCWD, from, AT_FDCWD, to);
  return NEXT(rename)(from, to);
}

int renameat(int from_at, const char* from, int to_at, const char* to) {
  const JournalLock lock = BeforeRename(from_at, from, to_at, to);
  return NEXT(renameat)(from_at, from, to_at, to);
}

int unlinkat(int at, const char* path, int flags) {
  const JournalLock lock = BeforeRemove(at, path);
  return NEXT(unlinkat)(at, path, flags);
}

int rmdir(const char* path) {
  const JournalLock lock = BeforeRemove(AT_FDCWD, path);
  return NEXT(rmdir)(path);
}

int remove(const char* path) {
  const JournalLock lock = BeforeRemove(AT_FDCWD, path);
  return NEXT(remove)(path);
}

}  // extern "C"

}  // namespace conclave::preload
