conclave_library(conclave_raft_core
  SOURCES
    candidate.cc compaction.cc configuration.cc configurations.cc core.cc durability.cc follower.cc invariants.cc
    leader.cc lost_entries.cc membership.cc memory_log.cc message_check.cc progress.cc proposals.cc quorum.cc reads.cc replication.cc
    snapshots.cc state.cc terms.cc transfer.cc votes.cc
  DEPS conclave_base absl::function_ref absl::inlined_vector absl::status absl::statusor)
if(NOT PROJECT_IS_TOP_LEVEL)
  return()  # another project needs only the library
endif()

conclave_library(conclave_raft_core_checker
  SOURCES testing/cluster_checker.cc testing/disk.cc testing/read_confirmations.cc
  DEPS conclave_raft_core absl::function_ref absl::inlined_vector fmt::fmt)

conclave_library(conclave_raft_core_testing
  SOURCES
    testing/driven_cluster.cc testing/golden_trace.cc testing/request_checker.cc testing/storm.cc testing/test_cluster.cc
    testing/trace_commands.cc testing/trace_text.cc
  DEPS conclave_raft_core_checker)

conclave_test(raft_core_test
  SOURCES
    testing/core_contract_test.cc configurations_test.cc memory_log_test.cc progress_test.cc invariants_test.cc progress_property_test.cc
    membership_property_test.cc testing/log_property_test.cc
  APART testing/cluster_checker_test.cc testing/append_property_test.cc
  APART quorum_test.cc durability_property_test.cc testing/commit_property_test.cc
  APART quorum_property_test.cc message_check_property_test.cc
  APART
    testing/core_election_test.cc testing/core_reads_test.cc testing/core_replication_test.cc testing/thesis_3_elections_test.cc
    testing/thesis_3_log_test.cc testing/thesis_4_membership_test.cc testing/thesis_5_compaction_test.cc testing/thesis_6_clients_test.cc
    testing/thesis_9_10_test.cc votes_property_test.cc
  APART testing/strange_messages_property_test.cc
  DEPS conclave_raft_core_testing
  ONE_THREAD LABELS unit main)
conclave_test(raft_core_random_test SOURCES testing/core_random_test.cc DEPS conclave_raft_core_testing ONE_THREAD LABELS unit main)
conclave_test(raft_core_storm_bugs_test SOURCES testing/storm_bugs_test.cc DEPS conclave_raft_core_testing_sim LABELS sim)
conclave_test(raft_core_golden_test SOURCES testing/golden_trace_test.cc DEPS conclave_raft_core_testing conclave_source_path ONE_THREAD)
# With the seeded bugs, so that each test of a classical bug can show that it would notice it.
conclave_test(raft_core_bugs_test
  SOURCES
    testing/classical_bugs_disks_test.cc testing/classical_bugs_elections_test.cc testing/classical_bugs_membership_test.cc
    testing/classical_bugs_reads_test.cc testing/classical_bugs_replication_test.cc
  DEPS conclave_raft_core_testing_sim
  ONE_THREAD)
