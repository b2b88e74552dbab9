# Conclave within another program's build, by add_subdirectory or FetchContent: conclave::client and the older conclave_client,
# each built only when something links it. All that is set here stays here: the program keeps its warnings, its language level
# and its output folders, and the libraries that it has brought itself are used.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
if(NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
  set(CMAKE_POSITION_INDEPENDENT_CODE ON)  # it may end up in a shared library
endif()
add_compile_options(-w)  # the program's -Werror is for the program's code
set(CONCLAVE_PRECOMPILED_HEADERS OFF)

set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
# gRPC brings re2::re2, which has no package of its own for CMake on Debian.
foreach(wanted IN ITEMS absl:absl::status fmt:fmt::fmt nlohmann_json:nlohmann_json::nlohmann_json yaml-cpp:yaml-cpp
    OpenSSL:OpenSSL::Crypto Protobuf:protobuf::libprotobuf gRPC:gRPC::grpc++)
  string(REGEX MATCH "^([^:]+):(.+)$" wanted "${wanted}")
  if(NOT TARGET ${CMAKE_MATCH_2})
    find_package(${CMAKE_MATCH_1} REQUIRED)
  endif()
endforeach()

include(targets)
include(tests)
include(precompiled)
add_subdirectory(raft/base EXCLUDE_FROM_ALL)
add_subdirectory(kvstore/proto EXCLUDE_FROM_ALL)
add_subdirectory(client EXCLUDE_FROM_ALL)
include(client_library)
