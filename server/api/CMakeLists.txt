conclave_library(conclave_api
  SOURCES
    admission.cc audited_call.cc auth_service.cc authentication.cc cluster_service.cc configuration_messages.cc downgrade.cc election_service.cc features_service.cc health_service.cc http_query.cc http_routes.cc
    inner_call.cc key_changes.cc kv_service.cc
    leader_guard.cc lease_keeper.cc lease_service.cc lock_service.cc maintenance_service.cc member.cc member_keeper.cc member_statuses.cc observation.cc paced_answer.cc paced_range.cc peer_features.cc
    place_in_queue.cc probes.cc queues.cc range_budget.cc range_reply.cc
    reconfiguration_check.cc service.cc snapshot_service.cc snapshot_stream.cc txn_reply.cc watch_service.cc autopilot.cc autopilot_rules.cc roster_service.cc
    diagnosis_service.cc usage_service.cc
  APART configuration_backend.cc configuration_service.cc  # their coroutines hold classes of their own
    flag_cache.cc flag_service.cc backup_service.cc
  DEPS conclave_audit conclave_auth conclave_bootstrap conclave_config_check conclave_config_store conclave_config_txn_bytes conclave_diagnosis conclave_kv_backup conclave_limits conclave_peer_protos conclave_stages conclave_rpc conclave_zookeeper nlohmann_json::nlohmann_json
  OWN OpenSSL::Crypto)

conclave_library(conclave_api_testing SIMULATION
  SOURCES test_api.cc
  DEPS conclave_api conclave_stages_testing GTest::gtest)

conclave_test(conclave_api_test
  SOURCES
    admission_test.cc cluster_service_test.cc configuration_service_test.cc http_routes_test.cc kv_service_test.cc leader_guard_test.cc lease_keeper_test.cc
    lease_service_test.cc maintenance_service_test.cc member_statuses_test.cc probes_test.cc range_budget_test.cc
    reconfiguration_check_test.cc watch_service_test.cc audited_call_test.cc auth_service_test.cc
  APART configuration_backend_test.cc downgrade_test.cc election_service_test.cc lock_service_test.cc member_keeper_test.cc range_reply_test.cc request_identity_test.cc snapshot_service_test.cc txn_reply_test.cc
    flag_cache_test.cc stream_admission_test.cc
  DEPS conclave_api_testing ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(api_seeded_bugs_test
  SOURCES fenced_seeded_bugs_test.cc membership_seeded_bugs_test.cc range_seeded_bugs_test.cc snapshot_seeded_bugs_test.cc
  DEPS conclave_api_testing_sim
  ONE_THREAD)
conclave_test(autopilot_rules_test SOURCES autopilot_rules_test.cc DEPS conclave_api ONE_THREAD)
