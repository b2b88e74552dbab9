// A member's WAL, storage engine and store. The caller of Member::Open owns them, because tasks on
// the background executors may still use them after the member is destroyed.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "kvstore/engine/engine_home.h"
#include "kvstore/store.h"
#include "raft/wal/wal.h"
#include "server/stages/recovery.h"

namespace conclave::server {

struct StorageOptions {
  raft::WalOptions wal = {};
  kv::StoreOptions store = {};
  std::vector<etcdserverpb::Member> initial_members = {};  // the member list of an empty store
  // Runs just before RecoverLog, and may replace the WAL and the store with wrappers. Optional.
  std::function<void()> wrap = nullptr;
};

struct MemberStorage {
  // Opens an existing WAL and the store in `home`, then recovers the log. Blocks. The WAL's
  // callbacks run on `executor`. Returns the first error of the three steps below.
  absl::Status Open(const StorageOptions& options, FileSystem* fs,
                    std::unique_ptr<kv::EngineHome> home, Executor* executor);

  // The steps of Open. The server calls them one by one, and checks its data directory in between.

  // Sets `file_system`, `wal` and `log`. Returns the errors of Wal::Open.
  absl::Status OpenWal(const raft::WalOptions& options, FileSystem* fs, Executor* executor);
  // Sets `engine`, `repair_note` and `store` from `engine_home`. Returns the errors of OpenEngine
  // and Store::Open.
  absl::Status OpenStore(const StorageOptions& options);
  // Turns `log` into `recovered`. Returns the errors of Recover.
  absl::Status RecoverLog(raft::NodeId member);

  FileSystem* file_system = nullptr;
  std::unique_ptr<raft::Wal> wal;
  std::unique_ptr<kv::EngineHome> engine_home;
  // Installing a snapshot replaces the engine, so background tasks hold a copy of this pointer.
  std::shared_ptr<kv::Engine> engine;
  std::unique_ptr<kv::Store> store;
  raft::WalContents log;
  // The node takes `recovered.core`, and clears `recovered.state_lost` when it installs a snapshot.
  Recovered recovered;
  std::string repair_note;  // describes the replacement of a corrupt engine, otherwise empty
  std::string wal_damage;   // `log.damage`, which RecoverLog clears
};

}  // namespace conclave::server
