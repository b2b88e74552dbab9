# The tests that are written in Python. cmake/tests.cmake explains their labels.

# The interpreter whose Debian packages `scripts/install-deps --tests` installs. A machine that only builds and runs Conclave needs none.
find_program(CONCLAVE_PYTHON NAMES python3 PATHS /usr/bin NO_DEFAULT_PATH)

# conclave_script_test(<name> LABELS label ... [COST seconds] [ENVIRONMENT NAME=value ...] COMMAND script.py [argument ...])
function(conclave_script_test name)
  cmake_parse_arguments(ARG "" "COST" "LABELS;ENVIRONMENT;COMMAND" ${ARGN})
  if(CONCLAVE_PYTHON)
    set(modules "${PROJECT_SOURCE_DIR}/jepsen-style-tests")
    list(POP_FRONT ARG_COMMAND script)
    conclave_add_test(${name} LABELS ${ARG_LABELS} script COST ${ARG_COST}
      ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=${modules}:${modules}/tools ${ARG_ENVIRONMENT}
      COMMAND ${CONCLAVE_PYTHON} "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${ARG_COMMAND})
  endif()
endfunction()

# conclave_scenario_test(<name> LABELS label ... SCENARIO name [option ...]): a scenario of conclave-chaos.
function(conclave_scenario_test name)
  cmake_parse_arguments(ARG "" "" "LABELS;SCENARIO" ${ARGN})
  if(CONCLAVE_PYTHON)
    conclave_add_test(${name} LABELS e2e load ${ARG_LABELS} ENVIRONMENT PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}
      COMMAND $<TARGET_FILE_DIR:conclave>/conclave-chaos run --server $<TARGET_FILE:conclave> --seed 1 --scenario ${ARG_SCENARIO})
  endif()
endfunction()

set(server --server $<TARGET_FILE:conclave>)
set(subject --subject $<TARGET_FILE:conclave>)
set(ctl --ctl $<TARGET_FILE:conclavectl>)
set(bench --bench $<TARGET_FILE:conclave-bench>)
set(driver --driver $<TARGET_FILE:conclave-client-driver>)

# ---- tier 1 ----

conclave_script_test(cluster_test LABELS unit COMMAND tools/cluster/cluster_test.py)
conclave_script_test(preload_test LABELS unit COMMAND e2e/tools/cluster/preload_test.py $<TARGET_FILE:conclave_faults>)
conclave_script_test(power_loss_test LABELS unit COMMAND e2e/tools/cluster/power_loss_test.py $<TARGET_FILE:conclave_faults>)
foreach(topic IN ITEMS normalise duplicate_keys random_replies)
  conclave_script_test(${topic}_test LABELS unit COMMAND e2e/compat/differential/${topic}_test.py)
endforeach()
conclave_script_test(crash_gaps_test LABELS unit COMMAND e2e/support/gaps_test.py)
conclave_script_test(bench_judge_test LABELS unit COMMAND benchmarks/judge_test.py)
foreach(topic IN ITEMS schedule nemesis judging properties aim run trial report overload history)
  conclave_script_test(chaos_${topic}_test LABELS unit COMMAND tools/chaos/${topic}_test.py)
endforeach()

conclave_script_test(differential LABELS e2e COST 60 COMMAND e2e/compat/differential/comparison.py ${subject})
conclave_script_test(released LABELS e2e COMMAND e2e/compat/released/old_data.py ${server})
conclave_script_test(services LABELS e2e load COMMAND e2e/client/services/recipes.py ${server} ${driver})
conclave_script_test(services_following LABELS e2e COMMAND e2e/client/services/following.py ${server} ${ctl} ${driver})
conclave_script_test(config_formats LABELS e2e COST 3 COMMAND e2e/client/config/formats_test.py ${server} ${ctl})
conclave_script_test(dynamic_config LABELS e2e COST 30
  COMMAND e2e/client/config/readers.py ${server} ${ctl} --readers $<TARGET_FILE:conclave-config-readers> --examples $<TARGET_FILE_DIR:snippets>)
conclave_script_test(config_commands LABELS e2e COMMAND e2e/client/config/commands_test.py ${server} ${ctl})
conclave_script_test(config_guides LABELS e2e COMMAND e2e/client/config/guides_test.py ${server} ${ctl})
conclave_script_test(config_schemas LABELS e2e COMMAND e2e/client/config/schemas_test.py ${server} ${ctl})
conclave_script_test(config_rollouts LABELS e2e COMMAND e2e/client/config/rollouts_test.py ${server} ${ctl})
conclave_script_test(config_render LABELS e2e COMMAND e2e/client/config/render_test.py ${server} ${ctl})
conclave_script_test(feature_flags LABELS e2e COMMAND e2e/client/config/flags_test.py ${server} ${ctl})
conclave_script_test(console_server LABELS e2e COMMAND e2e/api/console/server_test.py ${server})
conclave_script_test(config_http LABELS e2e COMMAND e2e/client/config/http_test.py ${server} ${ctl})
conclave_scenario_test(crash SCENARIO crash --exchange $<TARGET_FILE:conclave> --retry-within 60)

# ---- tier 2 ----

conclave_script_test(ctl_guard LABELS e2e ci COMMAND e2e/client/ctl/guard_test.py $<TARGET_FILE:conclave-guard-player>)
foreach(topic IN ITEMS run wait token terminal mirror usability)
  conclave_script_test(ctl_${topic} LABELS e2e ci COMMAND e2e/client/ctl/${topic}_test.py ${server} ${ctl})
endforeach()
conclave_script_test(ctl_migrate LABELS e2e ci load COMMAND e2e/client/ctl/migrate_test.py ${server} ${ctl})
conclave_script_test(ctl_differential LABELS e2e ci COST 90 COMMAND e2e/compat/differential/tool_run.py ${server} ${ctl})
conclave_script_test(tls LABELS e2e ci load COMMAND e2e/api/tls/connections.py ${server} ${ctl} ${bench})
conclave_script_test(restore LABELS e2e ci COMMAND e2e/api/restore/snapshots.py ${server} ${ctl})
conclave_script_test(restore_documented LABELS e2e ci COMMAND e2e/api/restore/documented.py ${server} ${ctl})
conclave_script_test(backup_files LABELS e2e ci COMMAND e2e/api/backup/files.py ${server} ${ctl})
conclave_script_test(auth LABELS e2e ci load COMMAND e2e/api/auth/permissions.py ${server} ${driver} --wal $<TARGET_FILE:conclave-wal>)
foreach(topic IN ITEMS metrics gateway starting)
  conclave_script_test(${topic} LABELS e2e ci COMMAND ${topic}/run.py ${server})
endforeach()
foreach(topic IN ITEMS serving hostile)
  conclave_script_test(${topic} LABELS e2e ci load COMMAND ${topic}/run.py ${server})
endforeach()
conclave_script_test(backup_save LABELS e2e ci load COMMAND e2e/api/backup/save.py ${server})
conclave_script_test(ranges LABELS e2e ci load COMMAND e2e/api/ranges.py ${server} ${bench} --seconds 1)
conclave_script_test(differential_random LABELS e2e ci COMMAND e2e/compat/differential/random_run.py ${subject} --seed 1 --requests 5000)
conclave_script_test(differential_random_users LABELS e2e ci COMMAND e2e/compat/differential/random_users.py ${subject} --seed 1 --requests 2500)
conclave_script_test(cluster_faults LABELS e2e ci
  COMMAND e2e/tools/cluster/faults_test.py $<TARGET_FILE:conclave> $<TARGET_FILE_DIR:conclave>/conclave-cluster)
conclave_script_test(chaos_link_faults LABELS e2e ci COMMAND e2e/tools/chaos/link_faults_test.py $<TARGET_FILE:conclave>)
conclave_script_test(chaos_security LABELS e2e ci load COMMAND e2e/tools/chaos/security_test.py $<TARGET_FILE_DIR:conclave>)
# On Linux 5.10, so to speak: no newer system call.
conclave_script_test(bench_smoke LABELS e2e ci load
  COMMAND e2e/support/old_kernel.py ${CONCLAVE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/benchmarks/smoke.py ${server} ${bench})
conclave_script_test(chaos LABELS e2e ci load COMMAND e2e/tools/chaos/whole_test.py --programs $<TARGET_FILE_DIR:conclave>)
conclave_script_test(chaos_service LABELS e2e ci COMMAND e2e/tools/chaos/service_test.py $<TARGET_FILE_DIR:conclave>)
conclave_script_test(chaos_server_flags LABELS e2e ci COMMAND e2e/tools/chaos/server_flags_test.py $<TARGET_FILE_DIR:conclave>)
conclave_script_test(chaos_power_loss LABELS e2e ci load COMMAND e2e/tools/chaos/power_loss_test.py $<TARGET_FILE_DIR:conclave>)
conclave_script_test(chaos_saved_run LABELS e2e ci COMMAND e2e/tools/chaos/saved_run_test.py --programs $<TARGET_FILE_DIR:conclave>)
conclave_script_test(chaos_clients LABELS e2e ci load
  COMMAND tools/chaos/e2e/compat/clients/run_test.py ${server} --clients $<TARGET_FILE:conclave-chaos-clients>)
conclave_script_test(chaos_verdicts LABELS e2e ci load
  COMMAND tools/chaos/e2e/compat/clients/verdicts_test.py ${server} --clients $<TARGET_FILE:conclave-chaos-clients>)
conclave_script_test(chaos_verdicts_full LABELS e2e full load
  COMMAND tools/chaos/e2e/compat/clients/verdicts_test.py ${server} --clients $<TARGET_FILE:conclave-chaos-clients> --full)
conclave_scenario_test(damage LABELS ci SCENARIO damage --alone)
conclave_scenario_test(crash_compaction LABELS ci SCENARIO compaction --kills 15)
conclave_scenario_test(membership LABELS ci slow SCENARIO membership --no-timing)
conclave_scenario_test(catchup LABELS ci SCENARIO catchup --no-timing)

# ---- tier 3 ----

conclave_script_test(console LABELS e2e full load COMMAND e2e/api/console/in_browser.py ${server})
foreach(client IN ITEMS jetcd etcd3)
  conclave_script_test(client_${client} LABELS e2e full COMMAND e2e/compat/clients/smoke.py ${server} --client ${client})
endforeach()
conclave_script_test(ofrep_provider LABELS e2e full
  COMMAND e2e/client/config/ofrep_provider_test.py ${server} ${ctl} --packages ${PROJECT_BINARY_DIR}/ofrep-provider)
conclave_script_test(ctl_differential_newest LABELS e2e full COMMAND e2e/compat/differential/tool_run.py --newest ${server} ${ctl})
conclave_script_test(instructions LABELS e2e full load COMMAND benchmarks/instructions.py ${server} ${bench})
# Clients must see no difference where connections have threads of their own, which few test machines have cores for.
set(lanes LABELS e2e full ENVIRONMENT CONCLAVE_IO_LANES=2)
conclave_script_test(hostile_lanes ${lanes} COMMAND e2e/api/hostile/survival.py ${server})
conclave_script_test(differential_lanes ${lanes} COMMAND e2e/compat/differential/comparison.py ${subject})
conclave_script_test(differential_random_fresh ${lanes} COMMAND e2e/compat/differential/random_run.py ${subject} --requests 4000)

# ---- tier 3: latency and throughput, with the documented bounds ----

conclave_script_test(preload_timing LABELS timing COMMAND e2e/tools/cluster/preload_test.py $<TARGET_FILE:conclave_faults> --timing)
conclave_script_test(ctl_guard_timing LABELS e2e timing COMMAND e2e/client/ctl/guard_test.py $<TARGET_FILE:conclave-guard-player> --timing)
foreach(topic IN ITEMS run token terminal migrate)
  conclave_script_test(ctl_${topic}_timing LABELS e2e timing COMMAND e2e/client/ctl/${topic}_test.py ${server} ${ctl} --timing)
endforeach()
conclave_script_test(services_timing LABELS e2e timing COMMAND e2e/client/services/recipes.py ${server} ${driver} --timing)
conclave_script_test(auth_timing LABELS e2e timing COMMAND e2e/api/auth/permissions.py ${server} ${driver} --wal $<TARGET_FILE:conclave-wal> --timing)
conclave_script_test(differential_timing LABELS e2e timing COMMAND e2e/compat/differential/comparison.py ${subject} --timing)
conclave_script_test(ctl_differential_timing LABELS e2e timing COMMAND e2e/compat/differential/tool_run.py ${server} ${ctl} --timing)
conclave_script_test(chaos_report_browser LABELS e2e timing COMMAND e2e/tools/chaos/report_browser_test.py --timing)
conclave_script_test(chaos_timing LABELS e2e timing COMMAND e2e/tools/chaos/whole_test.py --programs $<TARGET_FILE_DIR:conclave> --timing)
conclave_script_test(bench_smoke_timing LABELS e2e timing COMMAND benchmarks/smoke.py ${server} ${bench} --timing)
conclave_script_test(differential_check_perf LABELS e2e slow timing COMMAND e2e/compat/differential/comparison.py ${subject} --topic check_perf)
conclave_script_test(ranges_timing LABELS e2e timing COMMAND e2e/api/ranges.py ${server} ${bench} --timing)
conclave_script_test(disk LABELS e2e timing COMMAND e2e/faults/disk/scenario.py ${server} --seed 1)
conclave_scenario_test(crash_timing LABELS timing SCENARIO crash --exchange $<TARGET_FILE:conclave>)
conclave_scenario_test(membership_timing LABELS timing slow SCENARIO membership)
conclave_scenario_test(catchup_timing LABELS timing SCENARIO catchup)
