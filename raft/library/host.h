// The threads, clock, disk and network that a member runs on. Node provides real ones, and
// conclave::raft_testing simulated ones, so both run the same code above this interface.
#pragma once

#include <functional>
#include <string>
#include "base/clock.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "conclave/raft.h"
#include "raft/library/member_table.h"
#include "raft/replica/replica.h"
#include "raft/transport/tcp/peer_options.h"
#include "raft/wal/wal.h"

namespace conclave::raft::library {

// Called on the main event loop, where it also runs the callbacks.
class Network {
 public:
  using Answered = std::function<void(const absl::StatusOr<std::string>& table)>;

  virtual ~Network() = default;

  // Accepts connections at this member's address. Returns Unavailable if it cannot.
  virtual absl::Status Listen(server::PeerNetworkOptions options) = 0;
  // Keeps asking the member at `address` for its encoded table. The error is Unavailable if
  // nothing accepts connections there.
  virtual void Ask(const std::string& address, Answered answered) = 0;
  // Stops listening and asking.
  virtual void Close() = 0;

  // These require Listen, and work like those of PeerNetwork.
  virtual void SetPeers(const Addresses& members) = 0;
  virtual Transport& transport() = 0;
  virtual server::PeerCalls& calls() = 0;
};

// Nothing is owned. All executors but `main` may block.
struct Host {
  // Passes a line to Options::log. Any thread.
  void Log(std::string_view line) const {
    if (options->log) apply->Post([this, text = std::string(line)] { options->log(text); });
  }

  const Options* options = nullptr;
  Executor* main = nullptr;
  Executor* apply = nullptr;       // runs the user's code
  Executor* background = nullptr;  // sends, receives and renames snapshot files
  Executor* save = nullptr;        // writes this member's snapshots
  const Clock* clock = nullptr;
  FileSystem* fs = nullptr;
  Network* network = nullptr;
  // Runs the main event loop for a few milliseconds. Only before the member has started.
  std::function<void()> run_main = nullptr;
  // The seed, and the limits that Options does not have.
  server::ReplicaOptions replica = {.snapshot_source = {.held_back_bytes_floor = 64 << 20}};
  WalOptions wal = {};
  uint64_t unsaved_step_bytes_min = 64 << 20;  // see SnapshotSaver::Overrun
};

}  // namespace conclave::raft::library
