conclave_library(conclave_raft_wal
  SOURCES
    log_player.cc log_scan.cc record.cc recovery.cc replay.cc reserve.cc segment.cc segment_scan.cc segment_supply.cc
    segmented_wal.cc wal.cc
  DEPS conclave_base conclave_raft_core absl::function_ref fmt::fmt)
if(NOT PROJECT_IS_TOP_LEVEL)
  return()  # another project needs only the library
endif()

conclave_library(conclave_raft_wal_dump
  SOURCES wal_dump.cc wal_dump_text.cc
  DEPS conclave_raft_wal fmt::fmt nlohmann_json::nlohmann_json)
add_executable(conclave-wal wal_main.cc)
target_link_libraries(conclave-wal PRIVATE conclave_help conclave_raft_wal_dump)

conclave_test(wal_test
  SOURCES
    record_test.cc testing/wal_crash_images_test.cc testing/wal_crash_test.cc testing/wal_posix_test.cc testing/wal_recovery_test.cc
    testing/wal_reserve_test.cc testing/wal_round_trip_test.cc wal_test.cc replay_test.cc testing/wal_failed_sync_test.cc
  APART testing/wal_segments_test.cc
  APART testing/wal_unreadable_test.cc
  DEPS conclave_raft_wal conclave_source_path SLOW_UNDER_TSAN LABELS unit main)
conclave_test(wal_damage_test SOURCES testing/wal_damage_test.cc DEPS conclave_raft_wal ONE_THREAD SHARDS 3)
# The same code with the bugs that can be switched on.
conclave_test(wal_seeded_bugs_test SOURCES testing/wal_seeded_bugs_test.cc DEPS conclave_raft_wal_sim LABELS sim ONE_THREAD)
conclave_test(wal_dump_test SOURCES wal_dump_test.cc DEPS conclave_raft_wal_dump SLOW_UNDER_TSAN)
add_dependencies(wal_dump_test conclave-wal)
target_compile_definitions(wal_dump_test PRIVATE CONCLAVE_WAL_PROGRAM="$<TARGET_FILE:conclave-wal>")
