# A test program alone: what makes the pages has no other use.
conclave_test(pages_test
  SOURCES flags_page.cc pages_test.cc monitoring_test.cc
  APART metrics_page.cc
  DEPS conclave_config conclave_metrics conclave_zookeeper_metrics
  ONE_THREAD)
if(TARGET pages_test)
  target_compile_definitions(pages_test PRIVATE CONCLAVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
endif()
