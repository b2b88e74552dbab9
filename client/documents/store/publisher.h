// Publishes configurations. Each change is one transaction, which fails if anything has changed
// since it was validated. conclave/config_store.h describes the arguments and errors.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/store/backend.h"
#include "conclave/config_store.h"

namespace conclave::config {

// Returns one result for each configuration that the update names, in the order of their names.
// `restores` is the version whose texts a rollback publishes again. The conditions and operations
// of `with` join the transaction. There is room for one condition.
Co<absl::StatusOr<std::vector<ConfigResult>>> Publish(Backend& backend, ConfigUpdate update,
                                                      std::int64_t restores = 0, Txn with = {});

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
