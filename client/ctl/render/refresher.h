// Renders again after a change of a source, a deleted file or SIGHUP, and retries what fails.
// New versions of the configuration come from its reader instead. One thread.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "client/ctl/render/debounce.h"
#include "client/ctl/render/file_writer.h"
#include "client/ctl/render/sources.h"

namespace conclave::ctl {

class Refresher {
 public:
  // The arguments must outlive it.
  Refresher(const Client& client, const RenderPlan& plan, FileWriter& writer,
            const Signals& signals);

  // Does the work that is due, and returns the longest pause before the next call. Throws Failure
  // if the store rejects the first read of the sources, as for a missing permission.
  std::chrono::milliseconds Step();
  // Returns a descriptor that is readable if Step should be called at once, or -1.
  int fd() const { return watch_ ? watch_->fd() : -1; }
  // Returns true once the writer has the sources.
  bool has_sources() const { return has_sources_; }
  // Returns what has failed in the last attempt, or an empty string.
  const std::string& errors() const { return errors_; }

 private:
  void TakeEvents();
  absl::StatusOr<SourceValues> Read();
  void Update();
  void RetryLater();

  const Client& client_;
  const RenderPlan& plan_;
  FileWriter& writer_;
  const Signals& signals_;
  Debounce debounce_;
  std::optional<SourceWatch> watch_;
  std::optional<Debounce::Time> due_;
  std::chrono::milliseconds retry_pause_;
  bool has_sources_;
  bool is_stale_;  // the sources must be read
  bool is_unreachable_ = false;
  bool sources_rejected_ = false;  // by the last attempt
  std::string errors_;
};

}  // namespace conclave::ctl
