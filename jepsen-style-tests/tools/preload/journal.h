// The undo journal for power loss. Before the member changes a file or a name below its data
// directory, the journal records the old state. A sync discards the records that it covers.
// After killing the member, tools/cluster/power_loss.py applies the remaining ones.
// Tests only. Any thread.
//
// The journal is the directory that PRELOADED_FAULTS_JOURNAL names. It must be on the same file
// system as the data directory, and contains:
//
//   content-INODE  the size of a file at its last sync, and the bytes that were overwritten since
//   names-INODE/   an entry for each name that has changed since the last sync of a directory:
//                  a hard link to the old file, or an empty directory if the name did not exist
//
// The process may be killed at any instruction. One system call completes each record, before the
// change begins, and applying a record whose change never happened does nothing. One system call
// discards the records, before the sync returns. No state is kept in memory, so data that was not
// synced before a kill -9 can still be lost after the restart.
//
// All functions preserve errno, and do nothing for other files. They report a failure of the
// journal in ControlFile::journal_error.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <mutex>

namespace conclave::preload {

// Keeps a concurrent sync from discarding a record before its change is made. Hold it until the
// change has returned.
struct [[nodiscard]] JournalLock {
  std::unique_lock<std::mutex> names;
  std::unique_lock<std::mutex> content;
};

// Records the bytes that a write replaces. A negative offset means the file's position.
JournalLock BeforeWrite(int fd, off_t offset, size_t size);
// Records the bytes beyond the new size.
JournalLock BeforeTruncate(int fd, off_t size);
// Records the creation or truncation that the flags of open(2) ask for.
JournalLock BeforeOpen(int at, const char* path, int flags);
// Records a file that is about to be removed. Removing a directory is durable at once.
JournalLock BeforeRemove(int at, const char* path);
// Records both names. Renaming a directory, or moving a file to another directory, is durable at
// once, with all earlier changes of names in the two parent directories.
JournalLock BeforeRename(int from_at, const char* from, int to_at, const char* to);
// Discards the records of a file or directory that was synced successfully.
void AfterSync(int fd);

}  // namespace conclave::preload
