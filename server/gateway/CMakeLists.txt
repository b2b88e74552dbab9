conclave_library(conclave_gateway
  SOURCES gateway.cc gateway_call.cc gateway_errors.cc gateway_methods.cc json_messages.cc json_pieces.cc
    json_socket.cc web_socket_frames.cc certificate_user.cc
  DEPS conclave_http2 conclave_protos conclave_rpc OpenSSL::Crypto absl::strings nlohmann_json::nlohmann_json protobuf::libprotobuf
  OWN conclave_logging)

conclave_test(gateway_test
  SOURCES
    ../http2/testing/direct_test_lane.cc ../http2/testing/test_client.cc gateway_test.cc json_messages_test.cc json_pieces_test.cc
    json_socket_test.cc
    gateway_errors_test.cc
  APART web_socket_frames_test.cc
  DEPS conclave_gateway ONE_THREAD)
