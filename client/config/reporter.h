// What this process tells operators and conductors about its configuration: one key on a lease of
// its own, put again whenever that is lost. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "client/config/name_check.h"
#include "client/core/core.h"
#include "client/core/lane_tools.h"
#include "client/core/lease.h"

namespace conclave::config {

class Reporter {
 public:
  // The key is `prefix` and the lease's id. `on_sent` gets the result of each attempt to write it.
  // `on_name_checked` gets the results of the NameCheck of each key.
  Reporter(core::Core* core, std::string prefix, ReportOrigin origin,
           std::function<void(const absl::Status&)> on_sent,
           std::function<void(bool shared)> on_name_checked);
  // The key goes with the lease, which is revoked.
  ~Reporter();
  Reporter(const Reporter&) = delete;
  Reporter& operator=(const Reporter&) = delete;

  // In place of what was reported before, as soon as the store can be reached. With `may_wait`,
  // it first pauses for up to a second, so that a fleet's reports do not delay its change.
  void Report(std::string text, bool may_wait = false);
  // Whether the store has the last report; waits for it, but not for longer than this.
  Co<bool> Reported(Duration longest);
  // The last report, then the end of the key. DeadlineExceeded: the lease has to see to it.
  Co<absl::Status> Leave(std::string text, Duration longest);

 private:
  struct State {
    explicit State(core::Core* core) : changed(&core->lane()), sent(&core->lane()) {}

    std::string prefix;
    ReportOrigin origin;
    std::function<void(const absl::Status&)> on_sent;
    std::function<void(bool)> on_name_checked;
    std::unique_ptr<NameCheck> name_check;  // of the stored key
    std::string text;
    Instant due;              // of the text
    std::int64_t number = 0;  // of reports
    std::int64_t stored = 0;  // the last one that the store has
    std::shared_ptr<core::Lease> lease;
    std::int64_t key_revision = 0;  // the last known mod_revision of the lease's key
    core::Signal changed;
    core::Signal sent;
  };

  static Co<void> Run(core::Core& core, std::shared_ptr<State> state);
  static Co<absl::Status> Write(core::Core& core, State& state, std::string key, std::string text);
  static Co<absl::Status> Send(core::Core& core, State& state);

  core::Core* const core_;
  const std::weak_ptr<core::Core> alive_;  // the client may end before this
  const std::shared_ptr<State> state_;
  std::uint64_t run_ = 0;
};

}  // namespace conclave::config
