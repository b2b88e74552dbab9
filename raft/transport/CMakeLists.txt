conclave_library(conclave_raft_transport SOURCES codec.cc link_monitor.cc DEPS conclave_base)
conclave_test(transport_codec_test SOURCES codec_test.cc link_monitor_test.cc DEPS conclave_raft_transport ONE_THREAD ASAN)
