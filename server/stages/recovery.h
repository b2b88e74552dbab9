// What a member starts from: the log as it was found on disk, and the state machine that goes with
// it, also when the disk has damaged that. Used once per run of a member, before its node is made.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/engine_home.h"
#include "kvstore/store.h"
#include "raft/core/core.h"
#include "raft/replica/log_recovery.h"
#include "raft/wal/wal.h"

namespace conclave::server {

// Opens the engine of `member`. In place of one that is damaged comes an empty one if the log holds
// everything since the beginning, so that all of it is applied again. Otherwise a stand-in that
// holds nothing and is not kept: Recover sees that the state is lost. `note` says so, for people;
// empty if all is well. DataLoss if there is neither a log nor another member to get the state
// from.
absl::StatusOr<std::shared_ptr<kv::Engine>> OpenEngine(kv::EngineHome& home,
                                                       const raft::WalContents& found,
                                                       raft::NodeId member, std::string* note);

// Calls RecoverLog with the store's position.
absl::StatusOr<Recovered> Recover(raft::WalContents found, const kv::Store& store,
                                  raft::NodeId member);

}  // namespace conclave::server
