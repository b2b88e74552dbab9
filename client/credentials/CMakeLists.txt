conclave_library(conclave_credentials
  SOURCES issuer.cc
  DEPS conclave_base absl::statusor
  OWN OpenSSL::Crypto fmt::fmt)
