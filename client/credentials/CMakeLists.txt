conclave_library(conclave_credentials
  SOURCES inventory.cc issuer.cc
  DEPS conclave_base absl::statusor
  OWN OpenSSL::Crypto fmt::fmt)
