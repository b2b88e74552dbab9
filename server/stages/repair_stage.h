// Keeps a member's store free of corruption (docs/internals/integrity.md). It runs the scrubbers,
// sends peers the values that they have lost, and has the store replaced if it cannot be repaired
// and the leader's is intact. Owned by Node, on the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/engine/read_repair.h"
#include "raft/core/core.h"
#include "raft/transport/peer_calls.h"
#include "server/stages/command_proposer.h"
#include "server/stages/executors.h"
#include "server/stages/integrity_stage.h"
#include "server/stages/key_scrubber.h"
#include "server/stages/member_storage.h"
#include "server/stages/node_stats.h"
#include "server/stages/peer_values.h"
#include "server/stages/read_lanes.h"
#include "server/stages/scrub_pace.h"

namespace conclave::server {

class RepairStage {
 public:
  // The pointers must outlive the stage.
  struct Parts {
    raft::NodeId member;
    Duration scrub_pause;
    Executors executors;
    MemberStorage* storage;
    PeerCalls* peers;
    const raft::Core* core;
    const raft::RoleChange* role;
    CommandProposer* proposer;
    IntegrityStage* integrity;
    std::function<void(bool)> set_replacing;  // see Node::SetReplacing
    std::function<void(raft::NodeId)> transfer_leadership;
    std::function<void()> corrupt_changed;  // see corrupt()
    std::function<void(std::string_view line)> log;
  };

  explicit RepairStage(Parts parts);
  ~RepairStage();
  RepairStage(const RepairStage&) = delete;
  RepairStage& operator=(const RepairStage&) = delete;

  // Starts over with the engine that has replaced `old`.
  void OnInstalled(kv::Engine& old);
  // Returns true if the store had unrepaired corruption within the last second. Cheap.
  bool corrupt() const { return corrupt_; }
  // Sets the fields about corruption.
  void AddTo(NodeStats& stats) const;

 private:
  // The latest replacement of a store whose keys contradicted each other.
  struct Replacement {
    raft::Term term;       // whose leader sent the snapshot
    int failures = 0;      // snapshots of this term that had a contradiction too
    Instant next_after{};  // this leader is not asked again earlier
  };

  void AttachEngine();
  std::vector<raft::NodeId> OtherVoters() const;
  void UpdateCluster();
  kv::RepairReport Report() const;
  StoreCondition OwnCondition() const;
  void UpdateCorrupt();
  void Answer(std::string_view request, PeerCalls::Answer answer);
  void OnAskedForStore();

  void ScheduleStep(Duration pause);
  void Step();
  void OnStep(bool pass_ended);
  void OnKeysChecked(const kv::KeyCheck::Result& result);
  void DelayNextReplacement();

  // Runs once a second.
  void Tick();
  void AskForReplacement();
  void RaiseAlarm();
  void OnCondition(raft::NodeId peer, const StoreCondition& condition);
  void SetReplacing(bool replacing);
  void RemoveDamagedStore();

  const Parts parts_;
  Executor* const main_;
  const std::shared_ptr<PeerValues> values_;
  ReadLanes background_;
  std::optional<ReadLanes> peer_reads_;
  bool started_ = false;

  TimerId step_timer_ = 0;
  uint64_t passes_ = 0;
  ScrubPace pace_;

  std::optional<KeyScrubber> key_scrubber_;
  uint64_t key_passes_ = 0;                 // over the present store
  std::string contradiction_;               // among the stored keys; only a new store ends it
  std::optional<Replacement> replacement_;  // until the new store has passed the check
  std::optional<Instant> asked_for_store_at_;

  TimerId tick_timer_ = 0;
  bool corrupt_ = false;
  bool rechecking_ = false;
  size_t next_voter_ = 0;   // that a leader asks
  int failed_repairs_ = 0;  // in a row, although a healthy peer responded
  bool replacing_ = false;
  kv::RepairReport earlier_;  // the repairs that the engine's report lacks
  // A store that was found corrupt at startup is kept until this entry is applied.
  std::optional<raft::LogIndex> rebuilt_at_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
