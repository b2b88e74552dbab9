// The conditions and operations that publishers and rollout controllers put into their
// transactions. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/store/reading.h"
#include "conclave/config_store.h"
#include "conclave/txn.h"

namespace conclave::config {

// Returns the number that the next version gets. `reading` must come from ReadWhole.
std::int64_t NextVersion(const Reading& reading);

// Adds the conditions that nothing has changed since `reading`, and that version `number` does not
// exist. A layer that was deleted by hand is no conflict: it counts as deleted afterwards.
void AddConditions(const Reading& reading, std::int64_t number, Txn& txn);

// Returns true if AddConditions for that many configurations fits beside `operations`.
bool ExactConditionsFit(std::size_t configurations, std::size_t operations);

// Adds conditions for any number of configurations, which are sorted by name. They also fail if
// another configuration between the first and the last has changed.
void AddRangeConditions(const std::vector<const Reading*>& readings, Txn& txn);

// Adds the operations that put `version` in force and end a rollout. A version without documents
// deletes the configuration.
void AddVersion(const Reading& reading, const ConfigLogEntry& version, Txn& txn,
                bool emergency = false);

// Adds the operations that end the rollout of `version` without putting it in force.
void AddAbandonment(const Reading& reading, const ConfigLogEntry& version, Txn& txn);

// Returns an equivalent transaction within etcd's default limit of 128 operations, by nesting them.
// InvalidArgument: it has too many operations even so, or too many bytes.
absl::StatusOr<Txn> FitTxn(Txn txn);

}  // namespace conclave::config
