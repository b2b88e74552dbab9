conclave_library(conclave_stages
  SOURCES
    apply_stage.cc auto_compactor.cc burst.cc chain_ring.cc chain_round.cc chain_wire.cc command_proposer.cc disk_reads.cc
    fenced_transport.cc integrity_stage.cc lease_stage.cc long_reads.cc member_list.cc member_storage.cc node.cc read_lanes.cc
    recovery.cc space_watch.cc state_rebuild.cc store_machine.cc unapplied_members.cc unapplied_revokes.cc
  APART delete_size.cc disk_quorum.cc pressure_compactor.cc store_space.cc
  APART etcd_errors.cc key_scrubber.cc peer_values.cc repair_stage.cc
  DEPS conclave_kvstore conclave_peer_protos conclave_raft_replica fmt::fmt)

conclave_library(conclave_stages_testing
  SOURCES testing/test_cluster.cc
  DEPS conclave_stages conclave_raft_transport)

conclave_test(conclave_stages_test
  SOURCES
    apply_stage_test.cc testing/backlog_test.cc burst_test.cc testing/catch_up_test.cc chain_ring_test.cc chain_round_test.cc
    chain_wire_test.cc disk_reads_test.cc testing/integrity_test.cc testing/log_watchdog_test.cc testing/lost_state_test.cc node_test.cc
    read_lanes_test.cc recovery_test.cc testing/snapshot_cluster_test.cc unapplied_members_test.cc testing/abstention_test.cc
    testing/payload_check_test.cc
  APART auto_compactor_test.cc
  APART lease_stage_test.cc
  APART testing/proposer_test.cc
  APART testing/snapshot_fetcher_test.cc
  APART testing/snapshot_chunks_test.cc testing/snapshot_source_test.cc store_machine_test.cc
  DEPS conclave_stages_testing ONE_THREAD)
conclave_test(stages_space_test
  SOURCES testing/log_keeper_test.cc testing/space_recovery_test.cc space_watch_test.cc
  DEPS conclave_stages_testing ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(stages_seeded_bugs_test
  SOURCES testing/integrity_seeded_bugs_test.cc testing/snapshot_seeded_bugs_test.cc testing/flow_control_test.cc
  DEPS conclave_stages_testing_sim ONE_THREAD)
