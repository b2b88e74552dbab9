# The client library in a simulated cluster: one test for each known way to be wrong.
conclave_test(recipes_test
  SOURCES availability_test.cc client_test.cc election_test.cc locks_test.cc recipes_seeded_bugs_test.cc
  DEPS conclave_workload_sim
  LABELS sim
  ONE_THREAD)
