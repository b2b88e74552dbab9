conclave_library(conclave_ctl_guard
  SOURCES guard/descendants.cc guard/guarded_command.cc guard/guardian.cc guard/signal_witness.cc guard/signals.cc guard/terminal.cc
  DEPS conclave_base absl::status absl::statusor)
# For jepsen-style-tests/e2e/client/ctl/guard_test.py.
conclave_program(conclave-guard-player SOURCES guard/guard_player_main.cc DEPS conclave_ctl_guard)

# A command spends its time in the client library, gRPC and the kernel. Its own code gets only the optimisations that compile quickly.
if(CONCLAVE_OPTIMISE_TOOLS AND CMAKE_BUILD_TYPE STREQUAL Release)
  add_compile_options(-Og)
endif()

# Flags, contexts, output and error messages, which conclave-backup shares.
conclave_library(conclave_ctl_common
  SOURCES
    choose_command.cc context_file.cc direct_socket.cc go_text.cc key_requests.cc options.cc snapshot_file.cc terminal_text.cc
    typed_lines.cc use_context.cc errors/error_text.cc errors/server_probe.cc help/typos.cc print/fields_printer.cc print/json_printer.cc
    print/other_printers.cc print/printer.cc print/simple_printer.cc namespace_scope.cc standard_error.cc
  DEPS conclave_base conclave_client_headers conclave_client_protos conclave_client_tls_context conclave_progress CLI11::CLI11 absl::status absl::strings fmt::fmt
  OWN conclave_config_text nlohmann_json::nlohmann_json yaml-cpp OpenSSL::SSL OpenSSL::Crypto ZLIB::ZLIB)

conclave_client_proto_library(conclave_ctl_protos diagnosis member_status revision rollout roster usage)

conclave_library(conclave_ctl
  SOURCES
    auth_commands.cc backup_commands.cc cert_commands.cc check_commands.cc cluster_commands.cc completion_command.cc context_commands.cc
    key_commands.cc lease_commands.cc local_call.cc maintenance_commands.cc manual.cc member_commands.cc member_names.cc
    migrate_command.cc mirror_command.cc reset_root.cc run_tool.cc sibling_program.cc snapshot_commands.cc tool.cc top_command.cc
    txn_command.cc reservation.cc wait_for_hold.cc watch_command.cc watch_stream.cc cert/certs_folder.cc cert/member_check.cc cert/rotate_command.cc
  APART
    config_commands.cc flag_command.cc completion/complete.cc completion/look_up.cc completion/shell_line.cc completion/suggest.cc
    config/batches.cc config/dispatch.cc config/fingerprints.cc config/mistakes.cc config/names.cc config/regressions.cc
    config/masking.cc config/stage_flags.cc
    config/apply.cc config/changing_command.cc config/delete.cc config/edit.cc config/folder.cc config/grant.cc config/list.cc
    config/applied_record.cc config/folder_decision.cc config/folder_merge.cc config/folder_plan.cc config/folder_rollouts.cc
    config/folder_source.cc config/interim_schema.cc
    config/publish.cc config/reading_command.cc config/render.cc config/rollout.cc config/schema.cc config/schema_file.cc config/set.cc
    config/status.cc config/stored.cc config/texts.cc config/validate.cc config/watch.cc render/content.cc render/run_command.cc
    render/target_file.cc render/template.cc
    render/file_set.cc render/file_writer.cc render/outputs.cc render/refresher.cc render/render_flags.cc render/sources.cc
    render/template_expression.cc render/template_filters.cc render/template_numbers.cc render/template_syntax.cc
  APART
    check/load.cc check/resident_memory.cc doctor/doctor_command.cc doctor/local_checks.cc doctor/observe.cc doctor/report.cc
    doctor/report_output.cc status/local_diagnosis.cc
    doctor/usage_command.cc help/help.cc help/topics.cc migrate/change_feed.cc migrate/copied_users.cc migrate/guarded_destination.cc
    migrate/lease_copies.cc migrate/migration.cc migrate/migration_report.cc migrate/revision_lead.cc mirror/batched_writer.cc mirror/destination.cc
    mirror/key_restorer.cc raise_revision.cc undelete_command.cc
    mirror/patience.cc mirror/same_cluster.cc mirror/tree_keys.cc roster/removal_plan.cc roster/resize_command.cc roster/roster_commands.cc
    status/status_command.cc status/summary.cc status/summary_output.cc top/cluster_view.cc top/members.cc top/metrics_page.cc
  APART
    hold_commands.cc elect/candidate.cc elect/fenced_requests.cc elect/group_command.cc elect/health_check.cc elect/lease_flags.cc elect/line_channel.cc
    elect/member_memory.cc elect/operator_commands.cc elect/run_commands.cc elect/term_record.cc elect/watcher.cc elect/while_held.cc await_tls_files.cc
    elect/record_sweeper.cc config/service_reader.cc
  DEPS conclave_client_library conclave_credentials conclave_ctl_common conclave_ctl_guard conclave_ctl_protos conclave_health nlohmann_json::nlohmann_json
  OWN conclave_help conclave_version absl::flat_hash_set OpenSSL::SSL OpenSSL::Crypto PkgConfig::xcrypt)
conclave_program(conclavectl SOURCES ctl_main.cc DEPS conclave_ctl)

conclave_test(ctl_test
  SOURCES
    command_line_test.cc context_file_test.cc go_text_test.cc member_names_test.cc terminal_text_test.cc use_context_test.cc
    completion/completion_test.cc errors/error_text_test.cc help/help_test.cc mirror/batched_writer_test.cc print/printer_test.cc
    render/content_test.cc roster/removal_plan_test.cc status/summary_test.cc top/top_test.cc
    render/outputs_test.cc render/template_test.cc
  APART typed_lines_test.cc
  DEPS conclave_ctl conclave_source_path ONE_THREAD)
