conclave_library(conclave_api
  SOURCES
    audited_call.cc auth_service.cc authentication.cc configuration_messages.cc downgrade.cc election_service.cc features_service.cc
    health_service.cc http_query.cc http_routes.cc inner_call.cc key_changes.cc leader_guard.cc lease_keeper.cc lease_service.cc
    lock_service.cc member.cc member_keeper.cc member_statuses.cc probes.cc queues.cc reply_admission.cc reconfiguration_check.cc
    snapshot_stream.cc autopilot.cc autopilot_rules.cc diagnosis_service.cc configuration_backend.cc flag_cache.cc flag_service.cc stale_read.cc
    roster_service.cc peer_features.cc backup_service.cc
  APART
    admission.cc kv_service.cc paced_answer.cc paced_range.cc place_in_queue.cc range_reply.cc service.cc snapshot_service.cc txn_reply.cc
    watch_service.cc cluster_service.cc maintenance_service.cc observation.cc usage_service.cc configuration_masking.cc
    znode_service.cc
  APART  # these use the client's Txn, which other sources have as a function
    configuration_service.cc rollout_backend.cc rollout_handover.cc rollout_run.cc rollout_supervisor.cc rollout_watch.cc
    staged_rollouts.cc
  DEPS conclave_audit conclave_auth conclave_bootstrap conclave_config_check conclave_config_store conclave_config_txn_bytes conclave_diagnosis conclave_kv_backup conclave_limits conclave_peer_protos conclave_stages conclave_rpc conclave_zookeeper nlohmann_json::nlohmann_json
  OWN OpenSSL::Crypto absl::time)

conclave_library(conclave_api_testing SIMULATION
  SOURCES test_api.cc
  DEPS conclave_api conclave_stages_testing GTest::gtest)

conclave_test(conclave_api_test
  SOURCES
    admission_test.cc cluster_service_test.cc configuration_service_test.cc http_routes_test.cc kv_service_test.cc leader_guard_test.cc
    lease_keeper_test.cc maintenance_service_test.cc member_statuses_test.cc probes_test.cc
    reconfiguration_check_test.cc watch_service_test.cc auth_service_test.cc configuration_backend_test.cc downgrade_test.cc
    election_service_test.cc lock_service_test.cc snapshot_service_test.cc flag_cache_test.cc stream_admission_test.cc
    autopilot_rules_test.cc
  APART lease_service_test.cc audited_call_test.cc member_keeper_test.cc txn_reply_test.cc
  APART range_reply_test.cc
  APART request_identity_test.cc rollout_service_test.cc
  DEPS conclave_api_testing ONE_THREAD)
conclave_test(reply_admission_test SOURCES reply_admission_test.cc DEPS conclave_api_testing ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(api_seeded_bugs_test
  SOURCES fenced_seeded_bugs_test.cc membership_seeded_bugs_test.cc range_seeded_bugs_test.cc snapshot_seeded_bugs_test.cc
  DEPS conclave_api_testing_sim
  ONE_THREAD)
