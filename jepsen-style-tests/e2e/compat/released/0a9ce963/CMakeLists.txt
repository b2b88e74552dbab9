# A project as a user of release 0a9ce963 wrote it. Do not adapt this folder to later changes.
# It builds the source in CONCLAVE_SOURCE, or else finds the installed library in the FORM shared or static.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)

if(CONCLAVE_SOURCE)
  add_subdirectory("${CONCLAVE_SOURCE}" conclave)
else()
  find_package(conclave 0.1 REQUIRED COMPONENTS ${FORM} testing)
  add_executable(kit_program kit_program.cc)
  target_include_directories(kit_program PRIVATE "${EXPECT_ROOT}")
  target_link_libraries(kit_program PRIVATE conclave::testing)
endif()

add_executable(program program.cc)
target_include_directories(program PRIVATE "${EXPECT_ROOT}")
target_link_libraries(program PRIVATE conclave::client)
