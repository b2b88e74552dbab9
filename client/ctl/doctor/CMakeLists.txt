conclave_client_proto_library(conclave_ctl_doctor_protos diagnosis usage)

conclave_library(conclave_ctl_doctor
  SOURCES doctor_command.cc local_checks.cc report.cc report_output.cc usage_command.cc
  DEPS conclave_credentials conclave_ctl_doctor_protos conclave_ctl_live
  OWN nlohmann_json::nlohmann_json OpenSSL::Crypto)
