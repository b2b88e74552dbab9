// The file that `config render` replaces atomically. A state file beside it excludes a second
// renderer, and records a pending reload across restarts. All calls block. One thread at a time.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/descriptor.h"

namespace conclave::ctl {

class TargetFile {
 public:
  struct Options {
    std::string path;            // symbolic links are followed
    std::optional<mode_t> mode;  // none: the mode of the old file, or 0666 less the umask
    bool needs_reload = false;   // after each replacement
    std::function<void(const std::string&)> warn;
  };
  // Locks the file. Fails if it is locked, is not a regular file, or its folder is not writable.
  static absl::StatusOr<std::unique_ptr<TargetFile>> Open(Options options);
  // Removes the state file unless a reload is pending.
  ~TargetFile();
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;

  // Writes a candidate file, calls `check` with its path, and renames it to the target. Returns
  // false if the target already has this content. After an error the target is unchanged.
  using Check = std::function<absl::Status(const std::string& candidate)>;
  absl::StatusOr<bool> Replace(const std::string& content, const Check& check);

  bool reload_pending() const { return reload_pending_; }
  // Records durably whether a reload is pending.
  absl::Status SetReloadPending(bool pending);

 private:
  TargetFile(Options options, std::string state_path, Descriptor state, bool reload_pending);

  const Options options_;
  const std::string state_path_;
  const Descriptor state_;
  bool reload_pending_;
};

}  // namespace conclave::ctl
