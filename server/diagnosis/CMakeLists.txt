conclave_library(conclave_diagnosis
  SOURCES checks.cc containment_checks.cc corruption_check.cc election_check.cc history_check.cc resource_checks.cc rollout_check.cc
    security_checks.cc zookeeper_check.cc
  DEPS conclave_base conclave_credentials conclave_health conclave_protos fmt::fmt)
conclave_test(diagnosis_test SOURCES checks_test.cc DEPS conclave_diagnosis ONE_THREAD)
