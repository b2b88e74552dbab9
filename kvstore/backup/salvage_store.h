// Builds a valid store, without history, from the remains of a corrupt one. Each live key is stored
// twice, in its latest record and in its last event, so either can replace the other. Blocks.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/table_salvage.h"
#include "kvstore/store_state.h"

namespace conclave::kv {

// Takes one line that names something that was not saved.
using ReportLoss = std::function<void(const std::string& line)>;

// Returns the store's position and revision, or nothing if their latest version may be lost.
std::optional<StoreState> SalvagedState(const TableSalvage& remains);

// Returns false if results of idempotent writes may be lost. SalvageStore then keeps none.
bool HasRequestResults(const TableSalvage& remains);

// Builds the store in `target`, and reports the ranges that may be incomplete. A key whose value is
// lost gets a placeholder, because the log may still replace or delete it. Both engines are empty,
// and `sorter` has no value files. Returns the errors of the disks.
absl::Status SalvageStore(TableSalvage& remains, Engine& sorter, Engine& target,
                          const ReportLoss& report);

// Returns true if the value is such a placeholder.
bool IsLostValue(std::string_view value);

// Returns the key in quotes, with C escapes.
std::string QuotedKey(std::string_view key);

}  // namespace conclave::kv
