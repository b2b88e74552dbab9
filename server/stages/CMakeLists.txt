# What members say to each other, and what they may say.
conclave_library(conclave_stages_wire
  SOURCES chain_wire.cc payload_check.cc snapshot_wire.cc
  DEPS conclave_kv_common conclave_raft_core fmt::fmt)

conclave_library(conclave_stages
  SOURCES
    apply_stage.cc auto_compactor.cc backlog.cc burst.cc catch_up.cc chain_ring.cc chain_round.cc disk_reads.cc fenced_transport.cc flow_control.cc integrity_stage.cc
    leadership_transfer.cc lease_stage.cc log_keeper.cc log_watchdog.cc long_reads.cc member_list.cc member_storage.cc node.cc proposer.cc raft_stage.cc
    read_gate.cc read_lanes.cc recovery.cc snapshot_fetcher.cc snapshot_source.cc space_watch.cc state_rebuild.cc unapplied_members.cc
    command_proposer.cc log_recovery.cc replica.cc store_machine.cc unapplied_revokes.cc
  APART delete_size.cc pressure_compactor.cc store_space.cc
  APART etcd_errors.cc peer_values.cc repair_stage.cc
  DEPS conclave_kvstore conclave_peer_protos conclave_raft_core conclave_raft_wal conclave_stages_wire fmt::fmt)

conclave_library(conclave_stages_testing
  SOURCES test_cluster.cc
  DEPS conclave_stages conclave_raft_transport)

conclave_test(conclave_stages_test
  SOURCES
    apply_stage_test.cc backlog_test.cc burst_test.cc catch_up_test.cc chain_ring_test.cc chain_round_test.cc chain_wire_test.cc
    disk_reads_test.cc integrity_test.cc log_watchdog_test.cc lost_state_test.cc node_test.cc read_gate_test.cc
    read_lanes_test.cc recovery_test.cc snapshot_cluster_test.cc snapshot_wire_test.cc unapplied_members_test.cc
    payload_check_test.cc
  APART auto_compactor_test.cc
  APART lease_stage_test.cc
  APART proposer_test.cc
  APART snapshot_fetcher_test.cc
  APART snapshot_source_test.cc
  DEPS conclave_stages_testing ONE_THREAD)
conclave_test(stages_space_test
  SOURCES log_keeper_test.cc space_recovery_test.cc space_watch_test.cc
  DEPS conclave_stages_testing ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(stages_seeded_bugs_test
  SOURCES integrity_seeded_bugs_test.cc snapshot_seeded_bugs_test.cc flow_control_test.cc
  DEPS conclave_stages_testing_sim ONE_THREAD)
