# The tests of what leads a run, and of runs as a whole.
conclave_test(sim_runner_test
  SOURCES jobs_test.cc nemesis_test.cc result_json_test.cc
  APART
  APART swarm_options_test.cc
  APART safeguards_test.cc
  APART run_test.cc mutants_test.cc
  DEPS conclave_sim_runner_sim conclave_source_path
  LABELS sim)
