// Starts the rollouts of `config apply`, and compares a folder with the rollouts in progress.
// One thread. The functions throw Failure.
#pragma once

#include <optional>

#include "client/documents/store/reading.h"
#include "conclave/client.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

// Commits an update that has stages, and records that its rollout comes from a folder.
ConfigResult StartFolderRollout(const Client& client, ConfigUpdate update);

// Returns true if a folder has started the rollout of `stored`, and `update` takes its change back.
bool RevertsFolderRollout(const config::Reading& stored, const ConfigUpdate& update);

// If `update` has the texts that are being rolled out for `stored`, replaces them with the texts in
// force and returns the stage. The rest of the update can then be validated without a conflict.
std::optional<config::Stage> TakeRepeatedRollout(const config::Reading& stored,
                                                 ConfigUpdate& update);

}  // namespace conclave::ctl
