// The rollout controller: advances a rollout on evidence from its readers, and abandons it if they
// fail. All controllers of a name follow the rollout, but only the elected one writes. The client
// library and the cluster's leader both run it, each on the executor of its ControllerHost.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/core/lane_tools.h"
#include "client/documents/store/backend.h"
#include "client/documents/store/reading.h"
#include "client/documents/store/rollout_state.h"
#include "conclave/config_store.h"
#include "conclave/watch.h"

namespace conclave::config {

// Every controller stops for this reason, because the restore may be meant to undo this very
// rollout, and the readers' reports are outdated.
inline constexpr char kStoppedByRestore[] =
    "the cluster was restored or recovered during the rollout";

// Returns true if Stage::stopped says that a stage has lacked evidence for too long.
bool StoppedForEvidence(std::string_view stopped);

// What one controller needs of the process that it runs in.
class ControllerHost {
 public:
  class EventFeed {
   public:
    virtual ~EventFeed() = default;
    // Returns the events of the next revisions. After an error the feed is of no more use.
    virtual Co<absl::StatusOr<Changes>> Next() = 0;
  };
  class ChangeAlert {
   public:
    virtual ~ChangeAlert() = default;
    // Returns true once it will report nothing more.
    virtual bool over() const = 0;
    // Returns a revision at which a read sees every change that was reported so far.
    virtual std::int64_t newest() const = 0;
  };

  virtual ~ControllerHost() = default;

  virtual Executor& lane() = 0;
  // Returns the backend for reads.
  virtual Backend& backend() = 0;
  // Reads the keys at `revision`, or the latest with 0. OutOfRange: the revision is compacted.
  virtual Co<absl::StatusOr<Listing>> List(Keys keys, std::int64_t revision) = 0;
  // Both watch the revisions after `revision`. The alert sets `changed`, which must outlive it.
  virtual std::unique_ptr<EventFeed> Follow(Keys keys, std::int64_t revision) = 0;
  virtual std::unique_ptr<ChangeAlert> Alert(std::vector<Keys> keys, std::int64_t revision,
                                             core::Signal* changed) = 0;

  // Returns when this controller is elected. An error ends the controller.
  virtual Co<absl::Status> Campaign() = 0;
  // Commits only while this controller is elected. After FailedPrecondition it must campaign again.
  virtual Co<absl::StatusOr<TxnResult>> CommitIfElected(Txn txn) = 0;
  // Sets the value of the elected controller's key.
  virtual Co<absl::Status> Announce(Announcement announcement) = 0;

  // Checks each stage record before the controller acts on it. PermissionDenied ends the
  // controller.
  virtual absl::Status Admit(const Reading& /*reading*/, const Stage& /*stage*/) {
    return absl::OkStatus();
  }
  // Returns false if the controller may only abandon the rollout.
  virtual bool MayAdvance() const { return true; }
  // Returns true for an error after which the same request may succeed.
  virtual bool IsTemporary(const absl::Status& status) const = 0;
  // Returns the pause before a request is repeated after this error.
  virtual Duration PauseAfter(const absl::Status& status) const = 0;
  // Runs one of the functions in ConfigRolloutOptions.
  virtual void RunCallback(std::function<void()> callback) = 0;
};

// Returns after `duration` on the executor's clock.
Co<void> SleepOn(Executor& lane, Duration duration);

// Runs the rollout of `version`, and returns as ConfigStore::RunRollout does. Ignores
// `options->version` and `options->force`. The argument of `options->progress` is a whole Stage.
Co<absl::StatusOr<std::string>> RunController(ControllerHost& host, std::string name,
                                              std::int64_t version,
                                              std::shared_ptr<const ConfigRolloutOptions> options);

}  // namespace conclave::config
