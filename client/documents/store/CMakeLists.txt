# Reading and publishing through any Backend: without a client, for servers too.
conclave_library(conclave_config_store
  SOURCES preview.cc reading.cc version_txn.cc draft.cc history.cc publisher.cc queries.cc tally.cc stage_choice.cc controller.cc
    exits.cc reach.cc rollout_state.cc
  DEPS conclave_base conclave_client_values conclave_config_check conclave_config_records
  OWN conclave_config_text fmt::fmt)

# For a backend without a client.
conclave_library(conclave_config_txn_bytes
  SOURCES txn_bytes.cc
  DEPS conclave_client_values
  OWN conclave_client_wire)
