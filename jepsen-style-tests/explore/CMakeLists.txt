# Every order of events of the Raft core in small worlds: docs/internals/raft-core.md.
conclave_library(conclave_explore SIMULATION
  SOURCES judge.cc member.cc moves.cc narration.cc rest.cc search.cc state_space.cc useless_mail.cc world.cc
  DEPS
    conclave_raft_core_testing absl::flat_hash_map absl::flat_hash_set absl::function_ref absl::hash absl::inlined_vector fmt::fmt)

conclave_program(conclave-explore
  SOURCES explore_main.cc
  DEPS conclave_explore_sim CLI11::CLI11)

conclave_test(explore_test SOURCES explore_test.cc DEPS conclave_explore_sim LABELS sim)
