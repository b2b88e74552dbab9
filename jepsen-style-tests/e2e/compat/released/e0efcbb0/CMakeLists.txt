# A project as a user of release e0efcbb0 wrote it. Do not adapt this folder to later changes.
# It builds the source in CONCLAVE_SOURCE, or else finds the installed library in the FORM shared or static.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)

if(CONCLAVE_SOURCE)
  add_subdirectory("${CONCLAVE_SOURCE}" conclave)
else()
  find_package(conclave 0.5 REQUIRED COMPONENTS ${FORM} raft raft_testing raft_tls)
endif()

include_directories("${EXPECT_ROOT}")
add_executable(program program.cc)
target_link_libraries(program PRIVATE conclave::client)
add_executable(raft_program raft_program.cc)
target_link_libraries(raft_program PRIVATE conclave::raft conclave::raft_testing conclave::raft_tls)
