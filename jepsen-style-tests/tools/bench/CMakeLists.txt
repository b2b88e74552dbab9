add_subdirectory(load)

conclave_library(conclave_bench
  SOURCES
    bench_options.cc bench_page.cc bench_report.cc bench_workload.cc first_calls.cc keepalive_load.cc measurement.cc verify_workload.cc
    cleanup.cc zookeeper_load.cc
  APART watch_load.cc
  DEPS conclave_help conclave_load CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt)
conclave_program(conclave-bench
  SOURCES bench_main.cc
  DEPS conclave_bench)
conclave_test(bench_test
  SOURCES
    bench_options_test.cc bench_page_test.cc bench_report_test.cc measurement_test.cc verify_workload_test.cc watch_load_test.cc
    zookeeper_load_test.cc
  APART bench_workload_test.cc
  DEPS conclave_bench ONE_THREAD)
