// The file `commits` in a member's folder (docs/internals/storage.md). It is only evidence: a
// member starts without it, and then notices fewer contradictions. These functions block.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "raft/replica/commit_marks.h"

namespace conclave::server {

// Returns the marks in `folder`, without those that are missing or corrupt.
std::vector<CommitMark> ReadCommitMarks(FileSystem& fs, const std::string& folder);

// Replaces the file durably. The last of `marks` is the latest. Returns the disk's error.
absl::Status WriteCommitMarks(FileSystem& fs, const std::string& folder,
                              const std::vector<CommitMark>& marks);

// Overwrites the latest mark without a sync, which would delay those of the WAL. Returns the disk's
// error.
absl::Status WriteLatestMark(FileSystem& fs, const std::string& folder, const CommitMark& latest);

// Removes the file durably, for a log that continues as another history. Returns the disk's error.
absl::Status RemoveCommitMarks(FileSystem& fs, const std::string& folder);

// Returns true unless the marks in `member` show that its cluster has all entries that were
// committed in `copy`. A copy without marks counts as contained.
bool MayHaveOtherCommits(FileSystem& fs, const std::string& copy, const std::string& member);

}  // namespace conclave::server
