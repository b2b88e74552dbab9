# The services for keys, watches and leases, and the code that all services share. Every build optimises it.
conclave_library(conclave_api_requests
  SOURCES
    common/admission.cc common/audited_call.cc common/authentication.cc common/inner_call.cc common/leader_guard.cc common/paced_answer.cc
    common/client_redirect.cc common/paced_range.cc common/range_reply.cc common/reply_admission.cc common/service.cc kv/kv_service.cc kv/txn_reply.cc
    kv/quota_admission.cc kv/watch_service.cc leases/lease_keeper.cc leases/lease_limit.cc leases/lease_service.cc
  DEPS conclave_audit conclave_auth conclave_limits conclave_peer_protos conclave_quotas conclave_reply_budget conclave_rpc conclave_stages)

conclave_library(conclave_api
  SOURCES
    auth/auth_service.cc configuration/configuration_messages.cc maintenance/downgrade.cc locks/election_service.cc
    maintenance/features_service.cc maintenance/health_service.cc maintenance/http_query.cc maintenance/http_routes.cc
    locks/key_changes.cc locks/lock_service.cc member.cc maintenance/member_statuses.cc maintenance/probes.cc locks/queues.cc
    maintenance/voter_links.cc
    maintenance/snapshot_stream.cc maintenance/diagnosis_service.cc configuration/configuration_backend.cc
    configuration/flag_cache.cc configuration/flag_service.cc configuration/stale_read.cc maintenance/revision_service.cc maintenance/roster_service.cc
    maintenance/backup_service.cc
  APART
    locks/place_in_queue.cc maintenance/snapshot_service.cc maintenance/cluster_service.cc maintenance/maintenance_service.cc
    locks/observation.cc kv/usage_service.cc configuration/configuration_masking.cc kv/znode_service.cc locks/blocking_keys.cc
    configuration/configuration_editing.cc configuration/flag_listing.cc
  APART  # these use the client's Txn, which other sources have as a function
    configuration/configuration_service.cc configuration/rollout_backend.cc configuration/rollout_handover.cc configuration/rollout_run.cc
    configuration/rollout_supervisor.cc configuration/rollout_watch.cc configuration/staged_rollouts.cc
  DEPS
    conclave_api_requests conclave_bootstrap conclave_config_check conclave_config_store conclave_config_txn_bytes
    conclave_diagnosis conclave_kv_backup conclave_membership conclave_zookeeper nlohmann_json::nlohmann_json
  OWN OpenSSL::Crypto absl::time)

conclave_library(conclave_api_testing SIMULATION
  SOURCES test_api.cc
  DEPS conclave_api conclave_stages_testing GTest::gtest)

conclave_test(conclave_api_test
  SOURCES
    common/admission_test.cc maintenance/cluster_service_test.cc configuration/configuration_service_test.cc maintenance/http_routes_test.cc
    kv/kv_service_test.cc common/leader_guard_test.cc leases/lease_keeper_test.cc maintenance/maintenance_service_test.cc
    maintenance/member_statuses_test.cc maintenance/probes_test.cc kv/watch_service_test.cc auth/auth_service_test.cc
    configuration/configuration_backend_test.cc maintenance/downgrade_test.cc locks/election_service_test.cc locks/lock_service_test.cc
    maintenance/snapshot_service_test.cc configuration/flag_cache_test.cc configuration/flag_listing_test.cc common/stream_admission_test.cc
  APART leases/lease_limit_test.cc leases/lease_service_test.cc common/audited_call_test.cc kv/txn_reply_test.cc
  APART common/range_reply_test.cc maintenance/revision_service_test.cc
  APART common/request_identity_test.cc configuration/rollout_service_test.cc
  DEPS conclave_api_testing ONE_THREAD)
conclave_test(blocking_keys_test SOURCES locks/blocking_keys_test.cc DEPS conclave_api_testing ONE_THREAD)
conclave_test(client_redirect_test SOURCES common/client_redirect_test.cc DEPS conclave_api_testing ONE_THREAD)
conclave_test(quota_admission_test SOURCES kv/quota_admission_test.cc DEPS conclave_api_testing ONE_THREAD)
conclave_test(reply_admission_test SOURCES common/reply_admission_test.cc DEPS conclave_api_testing ONE_THREAD)
# The same code with the bugs that can be switched on.
conclave_test(api_seeded_bugs_test
  SOURCES maintenance/fenced_seeded_bugs_test.cc maintenance/membership_seeded_bugs_test.cc kv/range_seeded_bugs_test.cc maintenance/snapshot_seeded_bugs_test.cc
  DEPS conclave_api_testing_sim
  ONE_THREAD)
