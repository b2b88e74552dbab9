// Publishes configurations. Each change is one transaction, which fails if anything has changed
// since it was validated. conclave/config_store.h describes the arguments and errors.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "conclave/config_store.h"

namespace conclave::config {

struct PublishOptions {
  std::int64_t restores = 0;  // the version whose texts a rollback publishes again
  Txn with = {};              // joins the transaction, which has room for one more condition
  std::set<std::string> unread = {};  // for the Stage of a rollout
};

// Returns one result for each configuration that the update names, in the order of their names.
Co<absl::StatusOr<std::vector<ConfigResult>>> Publish(Backend& backend, ConfigUpdate update,
                                                      PublishOptions options = {});

struct RollbackOptions {
  bool dry_run = false;
  // Unless this is 0, the rollback fails with Aborted if that version is not being rolled out.
  std::int64_t abandon = 0;
};

// Restores `version`. With 0 it abandons the rollout in progress, or else restores the previous
// text (history.h). FailedPrecondition: `version` is 0, and the last change was abandoned.
Co<absl::StatusOr<ConfigResult>> Rollback(Backend& backend, std::string name, std::int64_t version,
                                          ConfigChange change, RollbackOptions options = {});

}  // namespace conclave::config
