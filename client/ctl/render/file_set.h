// The files of one `config render`, of which all or none are replaced. Each rename is atomic, and a
// replacement that fails or is killed between two of them is undone. All calls block. One thread at
// a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/render/target_file.h"

namespace conclave::ctl {

class FileSet {
 public:
  // Gets one path for each file.
  using Check = std::function<absl::Status(const std::vector<std::string>& paths)>;
  struct Checks {
    Check before = nullptr;    // gets the candidates, and the files that do not change
    Check in_place = nullptr;  // gets the files once they are replaced
  };

  // Locks the files, and undoes a replacement that an earlier process did not finish. Fails as
  // TargetFile::Open does. With `needs_reload`, each replacement makes a reload pending.
  static absl::StatusOr<FileSet> Open(std::vector<TargetFile::Options> files, bool needs_reload);

  // Gives each file its content, and returns for each whether it was replaced. The checks run only
  // if a file changes. After an error all files have their old content.
  absl::StatusOr<std::vector<bool>> Replace(const std::vector<FileContent>& contents,
                                            const Checks& checks);

  // Returns true if one of the files does not exist.
  bool IsOneMissing();
  // Returns true if the files were replaced after the last reload.
  bool IsReloadPending() const;
  // Records durably that the reload has succeeded.
  absl::Status MarkReloaded();

 private:
  using State = TargetFile::State;

  bool HasState(State state) const;
  absl::Status SetStates(State state);
  absl::Status Undo(State after);
  absl::Status CommitAll(const std::vector<TargetFile*>& changed, const Check& in_place);

  std::vector<std::unique_ptr<TargetFile>> files_;
  bool needs_reload_ = false;
};

}  // namespace conclave::ctl
