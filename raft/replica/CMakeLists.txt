conclave_library(conclave_commit_marks SOURCES commit_marks.cc commit_marks_file.cc DEPS conclave_raft_core)

conclave_library(conclave_raft_replica
  SOURCES
    backlog.cc catch_up.cc flow_control.cc leadership_transfer.cc log_keeper.cc log_recovery.cc log_watchdog.cc payload_check.cc
    peer_health.cc pre_vote_pacer.cc promotion.cc proposer.cc raft_stage.cc read_gate.cc replica.cc snapshot_fetcher.cc snapshot_source.cc
    rollback_guard.cc snapshot_wire.cc takeover.cc transfer_pace.cc
  DEPS conclave_commit_marks conclave_raft_core conclave_raft_transport conclave_raft_wal absl::flat_hash_map absl::function_ref fmt::fmt)

# The tests in server/stages and the simulator run the replica with the store as its state machine.
conclave_test(raft_replica_test SOURCES commit_marks_test.cc promotion_test.cc read_gate_test.cc snapshot_wire_test.cc transfer_pace_test.cc DEPS conclave_raft_replica ONE_THREAD)
