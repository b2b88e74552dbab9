# Builds the examples outside Conclave's tree: with the installed library, or with -DCONCLAVE_SOURCE=FOLDER from its source.
cmake_minimum_required(VERSION 3.25)
project(counter LANGUAGES CXX)

if(CONCLAVE_SOURCE)
  include(FetchContent)
  FetchContent_Declare(conclave SOURCE_DIR "${CONCLAVE_SOURCE}")
  FetchContent_MakeAvailable(conclave)
else()
  find_package(conclave REQUIRED COMPONENTS raft raft_testing)
endif()

add_executable(counter counter.cc)
target_link_libraries(counter PRIVATE conclave::raft)

find_package(GTest)
if(GTest_FOUND)
  add_executable(table_test table_test.cc)
  target_link_libraries(table_test PRIVATE conclave::raft_testing GTest::gtest_main)
endif()
