conclave_library(conclave_ctl_guard
  SOURCES guard/descendants.cc guard/guarded_command.cc guard/guardian.cc guard/signals.cc guard/terminal.cc
  DEPS absl::status absl::statusor)
# For jepsen-style-tests/e2e/client/ctl/guard_test.py.
conclave_program(conclave-guard-player SOURCES guard/guard_player_main.cc DEPS conclave_ctl_guard)

conclave_library(conclave_ctl_print
  SOURCES go_text.cc terminal_text.cc print/fields_printer.cc print/json_printer.cc print/other_printers.cc print/printer.cc
    print/simple_printer.cc typed_lines.cc
  DEPS conclave_client_protos absl::strings fmt::fmt
  OWN conclave_config_text nlohmann_json::nlohmann_json)
conclave_test(ctl_print_test SOURCES go_text_test.cc terminal_text_test.cc typed_lines_test.cc print/printer_test.cc
  DEPS conclave_ctl_print ONE_THREAD)

conclave_library(conclave_ctl_line
  SOURCES choose_command.cc context_file.cc help/typos.cc key_requests.cc options.cc use_context.cc
  DEPS conclave_client_headers conclave_ctl_print CLI11::CLI11 absl::strings fmt::fmt
  OWN conclave_config_text yaml-cpp)
conclave_test(ctl_line_test SOURCES command_line_test.cc context_file_test.cc use_context_test.cc DEPS conclave_ctl_line ONE_THREAD)

conclave_library(conclave_ctl_completion
  SOURCES completion/shell_line.cc completion/suggest.cc
  DEPS conclave_ctl_line)
conclave_test(ctl_completion_test SOURCES completion/completion_test.cc DEPS conclave_ctl_completion ONE_THREAD)

conclave_library(conclave_ctl_errors
  SOURCES direct_socket.cc errors/error_text.cc errors/server_probe.cc
  DEPS conclave_client_tls_context conclave_ctl_print absl::status
  OWN OpenSSL::SSL OpenSSL::Crypto)

conclave_library(conclave_ctl_top
  SOURCES status/summary.cc status/summary_output.cc top/cluster_view.cc top/metrics_page.cc
  DEPS conclave_client_tls_context conclave_ctl_errors conclave_ctl_line
  OWN nlohmann_json::nlohmann_json OpenSSL::SSL OpenSSL::Crypto)
conclave_test(ctl_top_test SOURCES errors/error_text_test.cc status/summary_test.cc top/top_test.cc DEPS conclave_ctl_top ONE_THREAD)

# What asks the store for them.
conclave_library(conclave_ctl_live
  SOURCES completion/complete.cc completion/look_up.cc local_call.cc top/members.cc sibling_program.cc
  APART status/status_command.cc  # it uses names that completion also has
  DEPS conclave_client_library conclave_ctl_completion conclave_ctl_roster_protos conclave_ctl_top)

add_subdirectory(doctor)

conclave_library(conclave_ctl_batches SOURCES mirror/batched_writer.cc DEPS conclave_client_protos absl::status)
conclave_test(ctl_batches_test SOURCES mirror/batched_writer_test.cc DEPS conclave_ctl_batches ONE_THREAD)

conclave_library(conclave_ctl_snapshot_file SOURCES snapshot_file.cc DEPS absl::strings fmt::fmt OWN OpenSSL::Crypto ZLIB::ZLIB)

# What single commands need.
conclave_library(conclave_ctl_work
  SOURCES check/load.cc check/resident_memory.cc mirror/destination.cc mirror/patience.cc mirror/same_cluster.cc
    mirror/tree_keys.cc watch_stream.cc
  DEPS conclave_client_library conclave_ctl_batches conclave_ctl_errors conclave_ctl_line conclave_ctl_snapshot_file
  OWN absl::flat_hash_set conclave_client_tls_context OpenSSL::SSL OpenSSL::Crypto)

add_subdirectory(roster)

conclave_library(conclave_ctl_migrate
  SOURCES
    migrate/change_feed.cc migrate/copied_users.cc migrate/guarded_destination.cc migrate/lease_copies.cc migrate/migration.cc
    migrate/migration_report.cc
  DEPS conclave_client_library conclave_ctl_guard conclave_ctl_work)

# The parts of `config render` and `config watch` that need no store.
conclave_library(conclave_ctl_render
  SOURCES render/content.cc render/run_command.cc render/target_file.cc render/template.cc
  DEPS conclave_config_text conclave_ctl_guard absl::strings fmt::fmt nlohmann_json::nlohmann_json)
conclave_test(ctl_render_test SOURCES render/content_test.cc DEPS conclave_ctl_render ONE_THREAD)

conclave_library(conclave_ctl_reset
  SOURCES reset_root.cc
  DEPS conclave_base
  OWN nlohmann_json::nlohmann_json PkgConfig::libxcrypt)

conclave_library(conclave_ctl
  SOURCES
    auth_commands.cc check_commands.cc cluster_commands.cc completion_command.cc context_commands.cc hold_commands.cc key_commands.cc
    lease_commands.cc maintenance_commands.cc manual.cc member_commands.cc migrate_command.cc mirror_command.cc run_tool.cc snapshot_commands.cc tool.cc top_command.cc txn_command.cc
    wait_for_hold.cc watch_command.cc
    config/apply.cc config/delete.cc config/folder.cc config/grant.cc config/list.cc config/stored.cc config/validate.cc
    help/help.cc help/topics.cc member_names.cc cert_commands.cc
  APART  # their classes are named like those of the key commands
    config/changing_command.cc
    config/edit.cc
    config/publish.cc
    config/rollout.cc
    config/reading_command.cc
    config/render.cc
    config/schema.cc
    config/schema_file.cc
    config/set.cc
    config/status.cc
    config/texts.cc
    config/watch.cc
    config_commands.cc
    flag_command.cc
    backup_commands.cc
  DEPS conclave_client_library conclave_ctl_guard conclave_ctl_line conclave_ctl_live conclave_ctl_migrate conclave_ctl_print conclave_ctl_work
    conclave_ctl_doctor conclave_ctl_render conclave_credentials conclave_ctl_reset CLI11::CLI11 absl::strings fmt::fmt
  OWN conclave_ctl_roster conclave_version nlohmann_json::nlohmann_json)
conclave_test(ctl_commands_test SOURCES help/help_test.cc member_names_test.cc DEPS conclave_ctl ONE_THREAD)
conclave_program(conclavectl SOURCES ctl_main.cc DEPS conclave_ctl)
