// Compares a change with the history of its configuration, and finds the values that it would bring
// back from an abandoned rollout, or take from an emergency change. One thread.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "conclave/client.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

struct LoggedVersion : ConfigLogEntry {
  bool emergency = false;  // it was published with --emergency
};

// Returns at most `limit` versions, the newest first. 0 means all.
absl::StatusOr<std::vector<LoggedVersion>> ReadLoggedVersions(const Client& client,
                                                              const std::string& name,
                                                              std::int64_t limit);

struct Regression {
  enum class Kind {
    kAbandoned,        // a text has all untried changes that an abandoned version made to it
    kPartlyAbandoned,  // it has some of them
    kRolledBack,       // it has all changes that a rollback removed from it
    kEmergency,        // it changes a value that an emergency change has set
  };
  Kind kind = Kind::kAbandoned;
  LoggedVersion version = {};  // the abandoned, rolled-back or emergency one
  std::string message = {};    // names keys and versions, but no values
  std::string document = {};
  std::set<std::uint64_t> places = {};  // as Fingerprints has them
};

// Returns the regressions of a result, which may come from a dry run. If the change is an
// `emergency` itself, it may replace the value of an earlier one, except with the value before it.
// Fails if the history cannot be read.
absl::StatusOr<std::vector<Regression>> FindRegressions(const Client& client,
                                                        const ConfigResult& result, bool emergency);

}  // namespace conclave::ctl
