# A program that builds Conclave's client itself, and is strict with its own code.
cmake_minimum_required(VERSION 3.25)
project(leader LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 17)
add_compile_options(-Wall -Wextra -Wconversion -Wsign-conversion -Wold-style-cast -Werror)

include(FetchContent)
FetchContent_Declare(conclave GIT_REPOSITORY "${CONCLAVE_REPOSITORY}" GIT_TAG "${CONCLAVE_TAG}")
FetchContent_MakeAvailable(conclave)

# Names that a program may well have.
add_custom_target(unit_tests)
add_custom_target(generated_headers)
add_executable(leader ../example/leader.cc)
target_link_libraries(leader PRIVATE conclave::client)
add_executable(leader_core ../example/leader.cc)
target_link_libraries(leader_core PRIVATE conclave::core)

# It has got nothing that it did not ask for.
get_directory_property(tests TESTS)
get_directory_property(options COMPILE_OPTIONS)
if(tests OR options MATCHES "sanitize|(^|;)-w" OR CMAKE_RUNTIME_OUTPUT_DIRECTORY OR NOT CMAKE_CXX_STANDARD EQUAL 17)
  message(FATAL_ERROR "conclave changed its parent's build: ${tests} ${options}")
endif()
