set(sources
  bytes.cc check.cc crc32c.cc edit_distance.cc file_system.cc hash64.cc memory_file_content.cc memory_file_system.cc
  posix_clock.cc posix_executor.cc posix_file_system.cc posix_launcher.cc posix_removal.cc posix_scheduling.cc posix_scoped_fd.cc
  pem.cc probe.cc
  APART hash64_avx2.cc)
if(NOT PROJECT_IS_TOP_LEVEL)
  # The libraries use none of these, and the hash would make the parent project install xxHash.
  list(FILTER sources EXCLUDE REGEX "^(hash64|probe)")
endif()
conclave_library(conclave_base
  SOURCES ${sources}
  DEPS absl::any_invocable absl::status absl::statusor absl::strings fmt::fmt Threads::Threads)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64|AMD64)$")
  set_source_files_properties(hash64_avx2.cc PROPERTIES COMPILE_OPTIONS -mavx2 SKIP_PRECOMPILE_HEADERS ON)
endif()
add_subdirectory(net)
if(NOT PROJECT_IS_TOP_LEVEL)
  return()  # other programs' builds have no tests of ours
endif()

conclave_library(conclave_progress SOURCES posix_progress_line.cc progress.cc DEPS conclave_base fmt::fmt)
conclave_test(progress_test SOURCES progress_test.cc DEPS conclave_progress ONE_THREAD)

# Every build checks the commit. It has a library of its own, so that a new commit recompiles one small file.
set(version_source "${PROJECT_BINARY_DIR}/generated/base/version.cc")
add_custom_target(conclave_version_source
  COMMAND "${CMAKE_COMMAND}" "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}" -DVERSION=${PROJECT_VERSION} "-DOUTPUT=${version_source}"
    -P "${PROJECT_SOURCE_DIR}/cmake/write_version.cmake"
  BYPRODUCTS "${version_source}"
  COMMENT "Reading the commit"
  VERBATIM)
add_library(conclave_version STATIC "${version_source}")
add_dependencies(conclave_version conclave_version_source)
target_include_directories(conclave_version PUBLIC "${PROJECT_SOURCE_DIR}")
conclave_library(conclave_help SOURCES help.cc DEPS conclave_version fmt::fmt)

# The only source that is compiled with the checkout's path.
add_library(conclave_source_path STATIC EXCLUDE_FROM_ALL source_path.cc)
target_include_directories(conclave_source_path PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_definitions(conclave_source_path PRIVATE CONCLAVE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

conclave_test(base_test
  SOURCES
    after_test.cc bytes_test.cc check_test.cc coding_test.cc crc32c_test.cc file_system_test.cc hash64_test.cc manual_executor_test.cc
    memory_file_content_test.cc memory_file_system_test.cc posix_executor_test.cc posix_reads_test.cc posix_removal_test.cc random_test.cc
    text_test.cc pem_test.cc wildcard_name_test.cc types_test.cc
    edit_distance_test.cc posix_launcher_test.cc posix_scoped_fd_test.cc utf8_test.cc
  APART co_test.cc help_test.cc version_test.cc
  DEPS conclave_base conclave_help conclave_version ASAN)
# The same headers as the simulator has them.
conclave_test(simulation_hooks_test SOURCES probe_test.cc seeded_bug_test.cc DEPS conclave_base_sim conclave_source_path ONE_THREAD)
