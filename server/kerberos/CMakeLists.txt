# Only the server links this. The simulator and the test kit use the interfaces of acceptor.h, which need no library.
conclave_library(conclave_kerberos
  SOURCES exchange.cc keytab.cc keytab_acceptor.cc name_rules.cc
  DEPS conclave_base absl::any_invocable absl::status absl::statusor
  OWN absl::cleanup absl::strings fmt::fmt gssapi_krb5 krb5 re2::re2)
