// Everything of a member that is on disk, opened in the right order at start-up: data directory,
// log, engine, state machine. Made by main on the main thread before the loop runs; opening blocks.
// Destroyed after everything that uses it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "raft/core/core.h"
#include "raft/wal/wal.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/config.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

struct Storage {
  std::unique_ptr<DataDir> data_dir;
  MemberStorage member;
  // With --join: the cluster has removed this member, so the rest must not be used.
  bool removed = false;
  std::vector<std::string> notes;  // worth a log line each
};

// Who this member is, by its flags and by what others say. May take seconds.
struct IdentitySource {
  DataDir::NewIdentity of_new;  // if there is no data
  // If there is data, but it has never heard of a leader.
  absl::FunctionRef<absl::StatusOr<Identity>(const Identity& made_as)> of_misled;
  // Before --recover changes anything. See CheckRecovery.
  std::function<absl::StatusOr<std::vector<std::string>>(const Storage&)> check_recovery =
      [](const Storage&) { return std::vector<std::string>(); };
};

// Errors are one line for the user. `lane` is where the log's completions will run.
absl::StatusOr<Storage> OpenStorage(FileSystem& fs, const ServerConfig& config,
                                    const IdentitySource& identity, Executor* lane, uint64_t seed);

// The members that the cluster was started with, as the member list of an empty store: names and
// client URLs come when they publish them.
std::vector<etcdserverpb::Member> InitialMembers(const Identity& identity);
// They all vote.
raft::Configuration InitialConfiguration(const Identity& identity);
raft::WalOptions WalOptionsOf(const DataDir& data_dir);

}  // namespace conclave::server
