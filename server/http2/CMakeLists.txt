conclave_library(conclave_http2
  SOURCES
    chunked_input.cc connection_peer.cc field_rules.cc frame.cc frame_meter.cc grpc_text.cc header_block.cc header_strings.cc http1.cc
    http1_parser.cc http1_response.cc http_router.cc http_stream.cc liveness.cc message_decoder.cc output_queue.cc ping_policy.cc
    protocol_sniffer.cc request_account.cc request_headers.cc request_memory.cc response_headers.cc server.cc server_connection.cc
    session.cc session_input.cc session_memory.cc stream_call.cc unfinished_streams.cc listen_urls.cc
  DEPS conclave_net conclave_rpc PkgConfig::nghttp2 absl::flat_hash_map absl::strings fmt::fmt)

conclave_test(http2_parts_test
  SOURCES
    field_rules_test.cc frame_meter_test.cc frame_test.cc grpc_text_test.cc header_block_test.cc header_strings_test.cc http1_parser_test.cc
    http_router_test.cc liveness_test.cc message_decoder_test.cc output_queue_test.cc ping_policy_test.cc protocol_sniffer_test.cc
    request_headers_test.cc request_memory_test.cc unfinished_streams_test.cc
  APART response_headers_test.cc
  DEPS conclave_http2
  ONE_THREAD ASAN)

conclave_test(http2_server_test
  SOURCES
    testing/conformance_test.cc testing/connection_limits_test.cc testing/direct_test_lane.cc testing/flow_control_test.cc
    testing/grpc_call_test.cc testing/http1_cuts_test.cc http1_test.cc http_stream_test.cc testing/shutdown_test.cc testing/test_client.cc
    testing/unfinished_requests_test.cc
  DEPS conclave_http2 ONE_THREAD ASAN)
