conclave_tools_folder()

# Configurations in a simulated cluster.
conclave_test(dynamic_config_test
  SOURCES config_seeded_bugs_test.cc last_good_test.cc publish_test.cc reading_test.cc roll_out_test.cc update_test.cc
  DEPS conclave_workload_sim
  LABELS sim
  ONE_THREAD)
conclave_program(conclave-config-readers SOURCES readers_main.cc DEPS conclave_client_library)
