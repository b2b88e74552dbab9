// Runs the rollout controller (client/documents/store/controller.h) in a client, which campaigns
// with a key on its own lease. Lane only.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/aside.h"
#include "client/core/core.h"
#include "conclave/config_store.h"

namespace conclave::config {

// Works as ConfigStore::RunRollout does. The functions in `options` run as callbacks.
Co<absl::StatusOr<std::string>> Conduct(core::Core& core, core::RunAside aside, std::string name,
                                        std::shared_ptr<const ConfigRolloutOptions> options);

}  // namespace conclave::config
