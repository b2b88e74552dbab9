# The workloads of the simulator on real servers, and their judges.
conclave_library(conclave_chaos_clients
  SOURCES
    compare.cc event_recorder.cc judge.cc lines.cc load.cc members.cc meter.cc real_process.cc real_site.cc run.cc history_file.cc login.cc
    rules.cc store_history.cc zookeeper_call.cc
  DEPS conclave_base conclave_checker conclave_client_recipes conclave_client_transport conclave_portable_workloads fmt::fmt nlohmann_json::nlohmann_json)
conclave_program(conclave-chaos-clients SOURCES clients_main.cc DEPS conclave_chaos_clients conclave_help CLI11::CLI11)
conclave_test(chaos_clients_test
  SOURCES clients_test.cc judge_test.cc history_file_test.cc rules_test.cc
  DEPS conclave_chaos_clients SLOW_UNDER_TSAN)
