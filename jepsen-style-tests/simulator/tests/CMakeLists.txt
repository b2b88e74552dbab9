# The client library in a simulated cluster: one test for each known way to be wrong.
conclave_test(recipes_test
  SOURCES availability_test.cc client_test.cc election_test.cc locks_test.cc recipes_seeded_bugs_test.cc timer_lease_test.cc step_down_test.cc
    service_mistakes_test.cc
  APART interruption_test.cc minority_test.cc
  DEPS conclave_workload_sim
  LABELS sim
  ONE_THREAD)

# Configurations in a simulated cluster.
conclave_test(dynamic_config_test
  SOURCES config_seeded_bugs_test.cc last_good_test.cc publish_test.cc reading_test.cc roll_out_test.cc update_test.cc
    cluster_rollout_test.cc rollout_evidence_test.cc stage_choice_test.cc
    staleness_test.cc withdrawn_version_test.cc
  APART rollout_deployment_test.cc
  DEPS conclave_workload_sim
  LABELS sim
  ONE_THREAD)
