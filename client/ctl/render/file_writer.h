// Renders the files of a plan, checks them and reloads their service. It keeps the last accepted
// version and the last accepted sources, so that either can change while the other is rejected. Any
// thread; calls run one at a time, and block while a check or the reload runs.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/render/file_set.h"
#include "client/ctl/render/outputs.h"

namespace conclave::ctl {

class FileWriter {
 public:
  // Locks the files, unless the plan only prints. Throws Failure. `signals` must outlive it.
  FileWriter(const RenderPlan& plan, std::chrono::nanoseconds exec_timeout, const Signals& signals);

  // Writes the files for a version, and returns its description. The sources must be set. After an
  // error the files and the accepted version are unchanged.
  absl::StatusOr<std::string> Accept(const config::Texts& texts, const nlohmann::json& value);
  // Sets the sources, if they are given, and writes the files for them and the accepted version.
  // Writes nothing while one of the two is lacking.
  absl::Status Refresh(std::optional<SourceValues> sources);
  // Reads the templates again and writes the files. If that fails, it warns and keeps the old ones.
  void ReadTemplates();
  // Runs the reload if one is pending. `what` is for the notice, and may be empty.
  absl::Status Reload(const std::string& what);

  // Returns true if the files have earlier sources, because the latest ones have failed.
  bool RejectsSources();
  // Returns true if a file that was written has been deleted.
  bool IsOneDeleted();
  // Returns the path of a file that has changed since the last write or reload, or an empty string.
  std::string FindOverwritten();
  // Returns the last content, if the plan only prints.
  std::vector<RenderedFile> TakeRendered();

 private:
  using Sources = std::shared_ptr<const SourceValues>;

  absl::Status Write(const RenderedVersion* version, const Sources& sources, bool report_unchanged);
  absl::Status Shell(const std::string& name, const std::string& script,
                     const std::vector<std::string>& paths, const RenderedVersion* version) const;
  void NotifyOnce(const std::string& line);
  void RememberContents();

  RenderPlan plan_;
  const std::chrono::nanoseconds exec_timeout_;
  const Signals& signals_;
  std::mutex mutex_;
  std::set<std::string> notified_;
  std::optional<FileSet> files_;
  Sources sources_;          // the latest
  Sources written_sources_;  // null until the files are written
  bool rejects_blank_;       // new sources or templates have not been written yet
  bool rejects_sources_ = false;
  std::optional<RenderedVersion> accepted_;
  std::vector<RenderedFile> rendered_;
  std::vector<std::optional<std::string>> contents_;  // of the files, unless one was unreadable
  std::set<std::string> old_secrets_;                 // of the files before the last write
};

}  // namespace conclave::ctl
