conclave_library(conclave_workload_zookeeper
  SOURCES zookeeper/client.cc zookeeper/frames.cc zookeeper/link.cc zookeeper/random_requests.cc
  DEPS conclave_base conclave_checker fmt::fmt)
# What clients do, and what must hold of it, on simulated and on real clusters.
conclave_library(conclave_portable_workloads
  SOURCES history.cc requests.cc session.cc watch_stream.cc workload.cc append.cc config.cc lease.cc register.cc
  APART bank.cc watch.cc zookeeper/zookeeper.cc
  APART lock.cc
  APART write_once.cc
  DEPS conclave_base conclave_checker conclave_client_config conclave_kv_common conclave_workload_zookeeper fmt::fmt)
# The clients of a simulated cluster.
conclave_library(conclave_workload SIMULATION
  SOURCES
    all_workloads.cc call_recorder.cc client_process.cc cluster_checks.cc health.cc observers.cc permission_requests.cc
    zookeeper/in_world.cc backup.cc lease_under_leaders.cc membership.cc permissions.cc
  APART compaction.cc lock_service.cc raise.cc reader.cc
  APART config_deployment.cc config_fleet.cc
  APART shared_request_ids.cc leadership.cc soup.cc
  DEPS conclave_base conclave_checker conclave_kv_backup conclave_kvstore conclave_portable_workloads conclave_sim_world fmt::fmt)
conclave_test(workload_test
  SOURCES membership_test.cc session_test.cc workload_test.cc
  DEPS conclave_workload_sim
  LABELS sim)
