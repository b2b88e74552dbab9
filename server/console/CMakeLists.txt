# Debian has gzip in every installation. The files are what build.mjs has made; a build of Conclave runs no Node.js.
find_program(CONCLAVE_GZIP gzip REQUIRED)
set(site "${CMAKE_CURRENT_SOURCE_DIR}/site")
set(site_files index.html console.js console.css icon.svg)
set(embedded "${PROJECT_BINARY_DIR}/generated/server/console/console_files.cc")
list(TRANSFORM site_files PREPEND "${site}/" OUTPUT_VARIABLE site_paths)
list(JOIN site_files " " site_names)
add_custom_command(
  OUTPUT "${embedded}"
  COMMAND ${CMAKE_COMMAND} "-DGZIP=${CONCLAVE_GZIP}" "-DSITE=${site}" "-DOUTPUT=${embedded}" "-DFILES=${site_names}"
    -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
  DEPENDS embed.cmake ${site_paths}
  COMMENT "Compressing the console"
  VERBATIM)
add_library(conclave_console_files STATIC "${embedded}")
target_include_directories(conclave_console_files PUBLIC "${PROJECT_SOURCE_DIR}")

conclave_library(conclave_console SOURCES console.cc DEPS conclave_console_files conclave_gateway conclave_http2 absl::strings fmt::fmt)

conclave_test(console_test
  SOURCES ../http2/testing/direct_test_lane.cc ../http2/testing/test_client.cc console_test.cc
  DEPS conclave_console ONE_THREAD)
