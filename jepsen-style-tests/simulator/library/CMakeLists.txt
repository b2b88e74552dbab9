# conclave::raft_testing: the Raft library and a user's state machine in the simulator.
conclave_library(conclave_raft_testing
  SOURCES checker.cc links.cc long_history.cc machine_checks.cc scenario.cc simulate.cc world.cc
  DEPS conclave_raft_library conclave_sim_base absl::cleanup)
conclave_raft_user_target(raft_testing conclave_raft_testing)

conclave_test(sim_raft_library_test SOURCES failing_saves_test.cc long_history_test.cc simulate_test.cc "${PROJECT_SOURCE_DIR}/raft/example/table_test.cc"
  DEPS conclave_raft_testing_sim ONE_THREAD)
