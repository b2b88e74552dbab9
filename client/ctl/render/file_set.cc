#include "client/ctl/render/file_set.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"

namespace conclave::ctl {

absl::StatusOr<FileSet> FileSet::Open(std::vector<TargetFile::Options> files, bool needs_reload) {
  FileSet set;
  set.needs_reload_ = needs_reload;
  for (const TargetFile::Options& options : files) {
    absl::StatusOr<std::unique_ptr<TargetFile>> file = TargetFile::Open(options);
    if (!file.ok()) return file.status();
    set.files_.push_back(*std::move(file));
  }
  if (!set.HasState(State::kReplacing)) return set;
  files.front().notify("Warning: an earlier replacement did not finish; restoring the old files");
  // The service may have read the new files meanwhile.
  absl::Status undone = set.Undo(needs_reload ? State::kReloadPending : State::kSettled);
  if (!undone.ok()) return undone;
  return set;
}

bool FileSet::HasState(State state) const {
  return std::ranges::any_of(files_, [state](const auto& file) { return file->state() == state; });
}

absl::Status FileSet::SetStates(State state) {
  for (const auto& file : files_) {
    if (file->state() == state) continue;
    if (absl::Status status = file->SetState(state); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status FileSet::Undo(State after) {
  absl::Status status;
  for (const auto& file : files_) status.Update(file->Restore());
  if (status.ok()) status = SetStates(after);
  if (!status.ok()) return status;
  for (const auto& file : files_) file->RemoveBackup();
  return absl::OkStatus();
}

// All backups exist for as long as any file has the state kReplacing.
absl::Status FileSet::CommitAll(const std::vector<TargetFile*>& changed, const Check& in_place) {
  if (changed.size() == 1 && !in_place) {
    // This comes before the rename, so that a crash between the two cannot lose the reload.
    absl::Status status = needs_reload_ ? SetStates(State::kReloadPending) : absl::OkStatus();
    return status.ok() ? changed.front()->Commit() : status;
  }
  const State before = HasState(State::kReloadPending) ? State::kReloadPending : State::kSettled;
  std::vector<std::string> paths;
  for (const auto& file : files_) {
    file->RemoveBackup();  // a killed process may have left it
    paths.push_back(file->path());
  }
  absl::Status status;
  for (TargetFile* file : changed) status.Update(file->BackUp());
  if (status.ok()) {
    status = SetStates(State::kReplacing);
    for (TargetFile* file : changed) {
      if (status.ok()) status = file->Commit();
    }
    if (status.ok() && in_place) status = in_place(paths);
    if (status.ok()) status = SetStates(needs_reload_ ? State::kReloadPending : before);
    if (absl::Status undone = status.ok() ? status : Undo(before); !undone.ok()) {
      return {undone.code(), std::string(status.message()) + "; " + std::string(undone.message())};
    }
  }
  for (const auto& file : files_) file->RemoveBackup();
  return status;
}

absl::StatusOr<std::vector<bool>> FileSet::Replace(const std::vector<FileContent>& contents,
                                                   const Checks& checks) {
  if (HasState(State::kReplacing)) {
    absl::Status undone = Undo(needs_reload_ ? State::kReloadPending : State::kSettled);
    if (!undone.ok()) return undone;
  }
  std::vector<bool> replaced;
  std::vector<TargetFile*> changed;
  std::vector<std::string> paths;
  const absl::Cleanup remove = [&changed] {
    for (const TargetFile* file : changed) file->RemoveCandidate();
  };
  for (std::size_t i = 0; i < files_.size(); ++i) {
    TargetFile& file = *files_[i];
    const absl::StatusOr<bool> differs = file.Differs(contents[i]);
    if (!differs.ok()) return differs.status();
    if (*differs) changed.push_back(&file);
    absl::Status status = *differs ? file.WriteCandidate(contents[i]) : file.UpdateAttributes();
    if (!status.ok()) return status;
    replaced.push_back(*differs);
    paths.push_back(*differs ? file.candidate() : file.path());
  }
  if (changed.empty()) return replaced;
  absl::Status status = checks.before ? checks.before(paths) : absl::OkStatus();
  if (status.ok()) status = CommitAll(changed, checks.in_place);
  if (!status.ok()) return status;
  IsOneMissing();  // notes the attributes of the new files
  return replaced;
}

bool FileSet::IsOneMissing() {
  return std::ranges::count_if(files_, [](const auto& file) { return file->IsMissing(); }) > 0;
}

bool FileSet::IsReloadPending() const {
  return HasState(State::kReloadPending) && !HasState(State::kReplacing);
}

absl::Status FileSet::MarkReloaded() { return SetStates(State::kSettled); }

}  // namespace conclave::ctl
