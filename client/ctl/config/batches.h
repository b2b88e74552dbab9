// Splits an update that is too large for one transaction, for `config apply --split`. Pure
// functions, any thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/documents/store/reading.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

// Returns updates that each fit into a transaction, in the order of their names. A configuration
// stays together with its layers, format and schema. `stored` has the state of every configuration.
std::vector<ConfigUpdate> SplitUpdate(const ConfigUpdate& update,
                                      const std::map<std::string, config::Reading>& stored);

}  // namespace conclave::ctl
