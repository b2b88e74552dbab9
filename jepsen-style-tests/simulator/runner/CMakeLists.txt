# The simulator: swarm options, nemesis, the life of a run, and the program.
conclave_library(conclave_sim_runner SIMULATION
  SOURCES jobs.cc mutants.cc nemesis.cc result_json.cc run.cc run_outcome.cc swarm.cc swarm_options.cc divergence.cc replicas.cc bit_rot.cc
  APART space.cc repetition.cc healthy_run.cc
  DEPS conclave_sim_world conclave_workload fmt::fmt nlohmann_json::nlohmann_json)

include(tests.cmake)

conclave_program(conclave-sim
  SOURCES sim_main.cc
  DEPS conclave_sim_runner_sim CLI11::CLI11)

# The simulator as a test, on two processes. Tier 3 omits the tests with the label `covered`, because sim_fresh and sim_mutants cover them.
set(simulate conclave-sim --jobs 2)
set(kill_mutants ${simulate} --mutants --kills 1 --killing-seeds "${CMAKE_CURRENT_SOURCE_DIR}/killing_seeds.txt")
conclave_add_test(sim_fixed LABELS sim main load covered COMMAND ${simulate} --seeds 100)
conclave_add_test(sim_healthy LABELS sim load covered COMMAND ${simulate} --workload healthy --seeds 40)
conclave_add_test(sim_healthy_fresh LABELS sim load full COMMAND ${simulate} --workload healthy --fresh --seeds 500)
# No seed draws the workload `raise`.
set(raise --workload raise --workload backup --workload compaction --workload lock --workload watch --workload zookeeper)
conclave_add_test(sim_raise LABELS sim load covered COMMAND ${simulate} ${raise} --seeds 10)
conclave_add_test(sim_raise_fresh LABELS sim load full COMMAND ${simulate} ${raise} --fresh --seeds 200)
# No seed draws the workload `deployment` either.
conclave_add_test(sim_deployment LABELS sim load covered COMMAND ${simulate} --workload deployment --seeds 20)
conclave_add_test(sim_deployment_fresh LABELS sim load full COMMAND ${simulate} --workload deployment --fresh --seeds 300)
conclave_add_test(sim_same_trace LABELS sim load full COMMAND ${simulate} --seeds 50 --twice)
# A simulator that finds nothing would pass all the others. These bugs are of the log, of value files, of the core, of reads and of
# watches; the last five need what few runs have: a conflict under a snapshot, damage, two changes of membership at once, replicas.
conclave_add_test(sim_canary LABELS sim load covered COMMAND ${kill_mutants} --seeds 200
  --mutant log-released-before-flush --mutant value-file-removed-early --mutant vote-cleared-on-step-down --mutant read-before-applied
  --mutant event-lost-on-sync --mutant compares-answered-locally --mutant repair-not-verified --mutant scrub-skips-values
  --mutant large-delete-keeps-cache --mutant returned-key-ignored --mutant replaced-store-stays-corrupt
  --mutant reset-keeps-conflict --mutant damaged-records-skipped --mutant second-change-early
  --mutant replica-skips-read-index --mutant replica-raises-no-space --mutant minority-raises-no-space
  --mutant stall-of-all-disks-deposes --mutant stall-of-all-disks-exits --mutant takeover-without-trial --mutant large-message-is-silence
  --mutant bad-links-endured --mutant early-campaign-deposes --mutant busy-leader-replaced --mutant hung-disk-endured
  --mutant raise-falls-short --mutant overtaken-raise-applied --mutant unindexed-table-is-empty --mutant loaded-table-not-synced)
conclave_add_test(sim_fresh LABELS sim load full slow COMMAND ${simulate} --fresh --seeds 3000)
conclave_add_test(sim_mutants LABELS sim load full slow COMMAND ${kill_mutants})
