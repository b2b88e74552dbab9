// One file that `config render` replaces atomically. A state file beside it excludes a second
// renderer, and records unfinished work across restarts. file_set.h calls the steps in order. All
// calls block. One thread at a time.
#pragma once

#include <sys/stat.h>
#include <sys/types.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/posix_scoped_fd.h"

namespace conclave::ctl {

// Attributes that are not set stay those of the old file.
struct FileAttributes {
  std::optional<mode_t> mode = {};
  std::optional<uid_t> user = {};
  std::optional<gid_t> group = {};
};

struct FileContent {
  std::string bytes = {};
  bool has_secret = false;
};

// Returns the content of a regular file, or nothing if it does not exist.
absl::StatusOr<std::optional<std::string>> ReadTargetFile(const std::string& path);

class TargetFile {
 public:
  struct Options {
    std::string path;  // symbolic links are followed
    FileAttributes attributes;
    std::function<void(const std::string&)> notify;  // gets whole lines for the user
  };
  enum class State {
    kSettled,
    kReloadPending,
    kReplacing,  // the backups must be restored, unless this process finishes the replacement
  };

  // Creates missing folders and locks the file. Fails if it is locked, is not a regular file, or
  // its folder is not writable.
  static absl::StatusOr<std::unique_ptr<TargetFile>> Open(Options options);
  // Removes the state file if the state is kSettled.
  ~TargetFile();
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;

  // Returns true if the file does not exist now.
  bool IsMissing();
  // Follows the links again, and locks the file again if its folder was deleted. Returns true if
  // the file has other content.
  absl::StatusOr<bool> Differs(const FileContent& content);
  // Gives the configured mode and owner to a file that keeps its content.
  absl::Status UpdateAttributes();

  // Writes the candidate, with the attributes that the file will have.
  absl::Status WriteCandidate(const FileContent& content);
  // Renames the candidate to the file.
  absl::Status Commit();
  // Keeps the present file, or the fact that there is none, for Restore.
  absl::Status BackUp();
  // Puts the backup in place, if there is one.
  absl::Status Restore();
  // Remove the candidate and the backup, if they exist.
  void RemoveCandidate() const;
  void RemoveBackup() const;

  // Return the absolute paths of the file and of its candidate.
  std::string path() const { return target_; }
  std::string candidate() const { return Sibling(".conclave-new.", ""); }

  State state() const { return state_; }
  // Records the state durably.
  absl::Status SetState(State state);

 private:
  explicit TargetFile(Options options) : options_(std::move(options)) {}

  std::string Sibling(const std::string& prefix, const std::string& suffix = "~") const;
  bool HoldsLock() const;
  absl::Status Lock();
  absl::Status SetOwner(const ScopedFd& file) const;
  absl::Status WriteNew(const std::string& path, const FileContent& content) const;
  void SyncOrWarn() const;

  const Options options_;
  std::filesystem::path target_;
  // The file as it was last seen, so that a deleted file returns with its attributes.
  std::optional<struct stat> old_;
  std::string state_path_;
  ScopedFd state_file_;
  State state_ = State::kSettled;
};

}  // namespace conclave::ctl
