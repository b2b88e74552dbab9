# The fuzz targets (docs/internals/fuzzing.md): the files that define them, and the libraries that they need. To add one, add both here.
set(targets
  api_calls auth_token backup_file client_request client_texts config_document config_file config_schema flag_document gateway http1 http2
  identity_file limits_file log_commands log_record peer_call peer_frames peer_handshake raft_message snapshot srv_answer store_record store_state whole_log zookeeper_files
  zookeeper_frames)
set(deps
  conclave_api_testing conclave_bootstrap conclave_client_values conclave_config conclave_config_last_good conclave_config_records conclave_config_schema conclave_config_text conclave_flags conclave_gateway conclave_http2
  conclave_kv_backup conclave_kv_restore conclave_kvstore conclave_zookeeper_import
  conclave_peer conclave_protos conclave_raft_wal conclave_stages conclave_zookeeper_port)
set(sources front_end.cc restore_file.cc take_message.cc target.cc)

list(TRANSFORM targets APPEND .cc OUTPUT_VARIABLE target_sources)

# The inputs that long searches have found (search.py). They are thousands of files, so they are unpacked only when they change.
set(kept "${CMAKE_CURRENT_BINARY_DIR}/kept")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS corpus.tar.xz)
file(SHA256 "${CMAKE_CURRENT_SOURCE_DIR}/corpus.tar.xz" corpus_hash)
if(NOT EXISTS "${kept}/${corpus_hash}")
  file(REMOVE_RECURSE "${kept}")
  file(ARCHIVE_EXTRACT INPUT "${CMAKE_CURRENT_SOURCE_DIR}/corpus.tar.xz" DESTINATION "${kept}")
  file(TOUCH "${kept}/${corpus_hash}")
endif()

if(CONCLAVE_SANITIZE MATCHES fuzzer)
  add_executable(conclave-fuzz fuzz_main.cc ${sources} ${target_sources})
  target_link_libraries(conclave-fuzz PRIVATE ${deps})
  target_link_options(conclave-fuzz PRIVATE -fsanitize=fuzzer)
  conclave_join_sources(conclave-fuzz)
  # The same inputs each time, so that a failure is one that a change has brought; by hand, seeds and time are free.
  set(CONCLAVE_FUZZ_RUNS 20000 CACHE STRING "How many inputs ctest gives each fuzz target")
  foreach(target IN LISTS targets)
    set(corpus "${CMAKE_CURRENT_BINARY_DIR}/corpus/${target}")
    file(MAKE_DIRECTORY "${corpus}" "${kept}/${target}")
    conclave_add_test(fuzz_${target} LABELS fuzz
      COMMAND conclave-fuzz ${target} ${corpus} -seed=1 -runs=${CONCLAVE_FUZZ_RUNS} -max_total_time=60 -timeout=10 -rss_limit_mb=1024
        -entropic=0 -print_final_stats=1 -artifact_prefix=${corpus}-)
    conclave_add_test(fuzz_${target}_kept LABELS fuzz
      COMMAND conclave-fuzz ${target} ${kept}/${target} -runs=0 -timeout=10 -entropic=0 -artifact_prefix=${corpus}-)
  endforeach()
else()
  conclave_test(fuzz_seeds_test SOURCES seeds_test.cc ${sources} ${target_sources} DEPS ${deps} ONE_THREAD)
endif()
