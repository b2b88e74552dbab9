# A test program alone: what makes the pages has no other use.
conclave_test(pages_test
  SOURCES flags_page.cc pages_test.cc monitoring_test.cc
  APART metrics_page.cc
  DEPS conclave_config conclave_metrics conclave_source_path conclave_zookeeper_metrics
  ONE_THREAD)
