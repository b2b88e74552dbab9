conclave_library(conclave_diagnosis
  SOURCES catch_up_tracker.cc checks.cc containment_checks.cc corruption_check.cc election_check.cc history_check.cc resource_checks.cc rollout_check.cc
    security_checks.cc zookeeper_check.cc
  DEPS conclave_base conclave_credentials conclave_health conclave_progress conclave_protos conclave_raft_core fmt::fmt)
conclave_test(diagnosis_test SOURCES catch_up_tracker_test.cc checks_test.cc DEPS conclave_diagnosis ONE_THREAD)
