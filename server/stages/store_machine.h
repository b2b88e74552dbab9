// The store as the state machine of a Replica. A snapshot is a whole engine, which is sent row by
// row (docs/decisions/0008). Owned by Node; main event loop.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/engine/engine_home.h"
#include "kvstore/store.h"
#include "raft/replica/state_machine.h"

namespace conclave::server {

// Returns the last entry that `store` has applied.
StatePosition PositionOf(const kv::Store& store);

class StoreMachine : public StateMachine {
 public:
  using Installed = std::function<void(const raft::LogStart&, std::unique_ptr<kv::Engine>)>;

  // Nothing is owned. `home` must outlive the tasks of the background executor.
  struct Parts {
    const std::shared_ptr<kv::Engine>* engine = nullptr;  // `installed` replaces the engine
    const kv::Store* store = nullptr;
    kv::EngineHome* home = nullptr;
    std::function<void(std::vector<raft::Entry>)> apply = nullptr;
    // Switches the store to the engine of a snapshot, which has replaced the old one on disk.
    Installed installed = nullptr;
    // Returns true if the store is known to be wrong, so that any snapshot may replace it.
    std::function<bool()> is_quarantined = nullptr;
    // Reports a snapshot that lacks the store's last write. It is not installed. Any thread.
    std::function<void()> contradicted = nullptr;
  };

  explicit StoreMachine(Parts parts) : parts_(std::move(parts)) {}

  absl::Status Check(std::string_view command) const override;
  bool IsControl(std::string_view command) const override;
  void Apply(std::vector<raft::Entry> entries) override { parts_.apply(std::move(entries)); }
  Work Flush() override;
  StatePosition SnapshotPosition() const override { return PositionOf(*parts_.store); }
  std::unique_ptr<OutgoingSnapshot> ReadSnapshot() override;
  std::unique_ptr<IncomingSnapshot> ReceiveSnapshot() override;

 private:
  const Parts parts_;
};

}  // namespace conclave::server
