# Builds the client, and programs that test it, with the compiler and the libraries of environment.yml. packaging/dependencies.py runs it.
cmake_minimum_required(VERSION 3.25)
project(current_libraries LANGUAGES CXX)

add_subdirectory(../example_subproject example)
FetchContent_GetProperties(conclave SOURCE_DIR source)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_UNITY_BUILD ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

# This program calls most of the library: keys, watches, recipes and configuration.
set(released "${source}/jepsen-style-tests/e2e/compat/released/437198c")
add_executable(whole_interface "${released}/config.cc" "${released}/keys.cc" "${released}/program.cc" "${released}/recipes.cc")
target_include_directories(whole_interface PRIVATE "${source}")
target_link_libraries(whole_interface PRIVATE conclave::client)

# The transport depends on gRPC's behaviour, which changes between releases: pings, proxies, certificate checks and error texts.
find_package(GTest CONFIG REQUIRED)
set(tests grpc_loop_test.cc grpc_transport_test.cc
  testing/grpc_connection_test.cc testing/names_test.cc testing/proxy_test.cc testing/slow_link_test.cc testing/tls_test.cc)
list(TRANSFORM tests PREPEND "${source}/client/transport/")
add_executable(transport_test ${tests})
target_compile_definitions(transport_test PRIVATE NDEBUG)  # as all code must that includes gRPC's headers with this Abseil
target_link_libraries(transport_test PRIVATE conclave_client_transport GTest::gmock GTest::gtest_main)
