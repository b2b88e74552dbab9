# A simulated world for nodes that are started with --join.
conclave_library(conclave_sim_forming SIMULATION
  SOURCES check.cc disk_image.cc forming_world.cc links.cc machine.cc random_run.cc
  DEPS conclave_config conclave_joiner conclave_sim_world conclave_storage fmt::fmt)

conclave_test(sim_forming_test
  SOURCES check_test.cc every_step_test.cc forming_test.cc identity_test.cc recovery_test.cc
  APART leftovers_test.cc
  DEPS conclave_sim_forming_sim
  LABELS sim
  FULL_SHARDS 4)
