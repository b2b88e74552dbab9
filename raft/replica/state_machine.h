// The interface between a Replica and the state that it replicates. The server's store implements
// it, and so does the adapter behind <conclave/raft.h>. The replica calls it on the main event
// loop, so no function may block. Work that blocks is returned, and runs on the background
// executor, one task at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/core/core.h"

namespace conclave::server {

// The last log entry that a state contains.
struct StatePosition {
  raft::LogIndex index;
  raft::Term term;
  std::string configuration;  // encoded; empty if the state has not recorded one
};

// A frozen state that another member fetches in chunks. The state machine defines the chunks, and
// the keys that say where a transfer continues.
class OutgoingSnapshot {
 public:
  virtual ~OutgoingSnapshot() = default;

  // Returns the approximate size. Main event loop.
  virtual uint64_t SizeBytes() const = 0;
  // Takes the receiver's IncomingSnapshot::encoding, before the first Read. Main event loop.
  virtual void SetEncoding(uint64_t /*encoding*/) {}
  // Returns a chunk of about `bytes_max` bytes: the first one if `after_key` is empty, otherwise
  // the one after that Progress::last_key. Background executor.
  virtual absl::StatusOr<std::string> Read(std::string_view after_key, size_t bytes_max) = 0;
  // May prepare the chunk after the last one, while that is on its way. Background executor.
  virtual void ReadAhead(size_t /*bytes_max*/) {}
};

// A state that this member fetches and stores beside its own. Unless noted, its functions run on
// the background executor, and return ResourceExhausted if the disk is full.
class IncomingSnapshot {
 public:
  struct Progress {
    std::string last_key;
    bool finished = false;  // the state is complete, verified and durable
  };

  virtual ~IncomingSnapshot() = default;

  // Returns a number that permits a shorter form of the chunks, or 0. A sender may ignore it.
  // Main event loop.
  virtual uint64_t encoding() const { return 0; }
  // Prepares the storage. Write reports a failure.
  virtual void Start() = 0;
  // Stores the next chunk. Returns DataLoss if it is corrupt, or if it is the last one and the
  // state is not the one at `expected`.
  virtual absl::StatusOr<Progress> Write(std::string_view chunk,
                                         const raft::LogStart& expected) = 0;
  // Removes what was stored.
  virtual absl::Status Discard() = 0;
  // Atomically makes the finished state the one that a restart finds. A failure is fatal.
  virtual absl::Status Commit() = 0;
  // Makes the committed state the one that later entries are applied to. Main event loop.
  virtual void Activate(const raft::LogStart& start) = 0;
};

class StateMachine {
 public:
  using Work = absl::AnyInvocable<absl::Status()>;

  virtual ~StateMachine() = default;

  // Validates a command from another member before it enters the log, because a committed command
  // that cannot be applied would stop every member.
  virtual absl::Status Check(std::string_view command) const = 0;
  // Returns true for a small command that flow control lets overtake waiting writes.
  virtual bool IsControl(std::string_view command) const = 0;

  // Applies committed entries in order, now or later. Reports progress with Replica::OnApplied.
  virtual void Apply(std::vector<raft::Entry> entries) = 0;
  // Returns work that makes all applied entries durable. If it succeeds, the log is compacted.
  virtual Work Flush() = 0;

  // Returns the position of the state that ReadSnapshot would return. It is not older than the last
  // flush. When the replica is created, it is the position of the state machine itself.
  virtual StatePosition SnapshotPosition() const = 0;
  virtual std::unique_ptr<OutgoingSnapshot> ReadSnapshot() = 0;
  // Returns the receiver of a snapshot. An earlier one has been discarded or activated.
  virtual std::unique_ptr<IncomingSnapshot> ReceiveSnapshot() = 0;
};

}  // namespace conclave::server
