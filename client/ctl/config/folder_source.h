// Identifies the folder of `config apply` and its git commit, so that later runs recognize the
// folder in another checkout, and a job for an older commit. One thread.
#pragma once

#include <cstdint>
#include <string>

namespace conclave::ctl {

inline constexpr std::int64_t kCommitTimeMax = 99'999'999'999;  // milliseconds are far above it

struct FolderCommit {
  std::string id = {};      // empty without git
  std::string parent = {};  // the first one, which a shallow clone knows too
  std::int64_t time = 0;    // the committer's, in Unix seconds; 0 if it is unknown

  friend bool operator==(const FolderCommit&, const FolderCommit&) = default;
};

struct FolderSource {
  std::string repository = {};  // the host and path of `origin`; empty if it is unknown
  std::string folder = {};      // the path within the repository, or else the folder's own name
  FolderCommit commit = {};

  friend bool operator==(const FolderSource&, const FolderSource&) = default;
};

// Asks git about the folder. With `warn`, it warns if the folder is in a repository that git cannot
// read.
FolderSource SourceOfFolder(const std::string& path, bool warn);

// Returns true if both may be checkouts of one folder.
bool IsSameFolder(const FolderSource& a, const FolderSource& b);

enum class CommitOrder {
  kNotOlder,
  kAncestor,
  // The clone does not have the history between the two commits.
  kEarlierTime,
  kSameTime,
};

// Compares `own`, the commit of the folder at `path`, with another one.
CommitOrder OrderOfCommit(const std::string& path, const FolderCommit& own,
                          const FolderCommit& other);

// Returns "commit 1a2b3c4d (2027-01-05T10:00:00Z)".
std::string TextOf(const FolderCommit& commit);

}  // namespace conclave::ctl
