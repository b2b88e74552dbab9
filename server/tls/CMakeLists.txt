conclave_library(conclave_tls
  SOURCES
    certificates.cc context.cc context_source.cc handshake_lane.cc openssl.cc remote_names.cc revocation.cc security.cc self_signed.cc stream.cc
    clients_in_use.cc expiry.cc java_name.cc member_certificate.cc trust.cc
  DEPS conclave_base conclave_credentials conclave_net absl::any_invocable absl::status absl::statusor absl::strings fmt::fmt OpenSSL::SSL OpenSSL::Crypto)

conclave_library(conclave_raft_tls SOURCES raft_tls.cc DEPS conclave_raft_library conclave_tls)
conclave_raft_user_target(raft_tls conclave_raft_tls)

conclave_test(tls_test SOURCES certificates_test.cc context_test.cc security_test.cc stream_test.cc test_authority.cc
  expiry_test.cc handshake_lane_test.cc member_certificate_test.cc raft_tls_test.cc DEPS conclave_raft_tls ASAN)
