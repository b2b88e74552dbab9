# Conclave within another program's build, by add_subdirectory or FetchContent: conclave::raft and its parts, conclave::core, conclave::client and
# the older conclave_client, each built only when something links it. All that is set here stays here: the program keeps its warnings, its
# language level and its output folders, and the libraries that it has brought itself are used.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and scanning disables unity builds
if(NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
  set(CMAKE_POSITION_INDEPENDENT_CODE ON)  # it may end up in a shared library
endif()
add_compile_options(-w)  # the program's -Werror is for the program's code
set(CONCLAVE_PRECOMPILED_HEADERS OFF)
include_directories(BEFORE "${PROJECT_SOURCE_DIR}")  # the program may have a folder called base too

set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
# gRPC comes first, because it finds Protobuf in the way that it needs. CMake's FindProtobuf defines only some of the targets of a
# current Protobuf, whose own package then fails to load.
if(NOT TARGET gRPC::grpc++)
  find_package(gRPC QUIET)
endif()
if(NOT TARGET absl::status)
  find_package(absl REQUIRED)
endif()
if(NOT TARGET fmt::fmt)
  find_package(fmt REQUIRED)
endif()

include(targets)
include(tests)
include(precompiled)
add_subdirectory(base EXCLUDE_FROM_ALL)
add_subdirectory(raft EXCLUDE_FROM_ALL)
add_subdirectory(jepsen-style-tests/simulator/world EXCLUDE_FROM_ALL)
add_subdirectory(jepsen-style-tests/simulator/library EXCLUDE_FROM_ALL)
if(NOT TARGET OpenSSL::SSL)
  find_package(OpenSSL 3 QUIET)
endif()
if(TARGET OpenSSL::SSL)
  add_subdirectory(server/tls EXCLUDE_FROM_ALL)  # conclave::raft_tls
  if(NOT TARGET gRPC::grpc++)
    add_subdirectory(client/credentials EXCLUDE_FROM_ALL)  # otherwise the client adds it
  endif()
endif()
if(NOT TARGET gRPC::grpc++)
  message(STATUS "conclave::raft is available. conclave::core and conclave::client also need gRPC (libgrpc++-dev), which CMake did not find")
  return()
endif()

include(subproject_dependencies)
add_subdirectory(kvstore/proto EXCLUDE_FROM_ALL)
add_subdirectory(client EXCLUDE_FROM_ALL)
include(client_library)

foreach(target IN ITEMS conclave_client_transport conclave_client_transport_same conclave_client_same conclave_grpc_stubs)
  if(TARGET ${target})
    target_compile_definitions(${target} PRIVATE ${CONCLAVE_GRPC_DEFINITIONS})
  endif()
endforeach()

if(NOT CONCLAVE_MISSING_PARSERS)
  # The reader compiles toml++ from its headers with settings of its own, so it does not link the target.
  target_include_directories(conclave_config_text_same SYSTEM PRIVATE
    $<TARGET_PROPERTY:tomlplusplus::tomlplusplus,INTERFACE_INCLUDE_DIRECTORIES>)
endif()
