cmake_minimum_required(VERSION 3.25)
project(leader LANGUAGES CXX)

find_package(conclave 0.1 REQUIRED COMPONENTS ${FORM})
add_executable(leader leader.cc)
target_link_libraries(leader PRIVATE conclave::core)

# Its tests need no server.
add_executable(leader_test ../../client/examples/testing_snippets.cc)
target_link_libraries(leader_test PRIVATE conclave::testing)
