# Finds the client's libraries for a parent project, unless the parent has defined their targets. The configuration parsers are
# optional, because conclave::core does not use them. CONCLAVE_MISSING_PARSERS lists those that were not found.

set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
# gRPC comes first, because it finds Protobuf in the way that it needs. CMake's FindProtobuf defines only some of the targets of a
# current Protobuf, whose own package then fails to load.
foreach(wanted IN ITEMS gRPC:gRPC::grpc++ Protobuf:protobuf::libprotobuf absl:absl::status fmt:fmt::fmt OpenSSL:OpenSSL::Crypto)
  string(REGEX MATCH "^([^:]+):(.+)$" wanted "${wanted}")
  if(NOT TARGET ${CMAKE_MATCH_2})
    find_package(${CMAKE_MATCH_1} REQUIRED)
  endif()
endforeach()

# A release build of a current Abseil lacks Mutex::Dtor, which gRPC's headers call unless NDEBUG is defined.
set(CONCLAVE_GRPC_DEFINITIONS "")
get_target_property(abseil_is_installed absl::status IMPORTED)
if(abseil_is_installed AND TARGET absl::synchronization AND NOT absl_VERSION MATCHES "^202[0-3]")
  include(CheckCXXSourceCompiles)
  set(CMAKE_REQUIRED_LIBRARIES absl::synchronization)
  check_cxx_source_compiles("#include <absl/synchronization/mutex.h>\nint main() { absl::Mutex mutex; }" CONCLAVE_ABSEIL_HAS_DEBUG_CODE)
  if(NOT CONCLAVE_ABSEIL_HAS_DEBUG_CODE)
    set(CONCLAVE_GRPC_DEFINITIONS NDEBUG)
  endif()
endif()

# conclave_find_files(<target> HEADER file [LIBRARY name]): defines the target of a library that has no CMake package on some systems,
# if its files are found. The search includes the folders that the parent gives to the compiler and the linker.
function(conclave_find_files target)
  cmake_parse_arguments(ARG "" "HEADER;LIBRARY" "" ${ARGN})
  if(TARGET ${target})
    return()
  endif()
  string(REGEX MATCH "^[a-z0-9]+" name "${target}")
  string(TOUPPER "CONCLAVE_${name}" name)
  get_directory_property(include_folders INCLUDE_DIRECTORIES)
  get_directory_property(link_folders LINK_DIRECTORIES)
  find_path(${name}_INCLUDE_DIR ${ARG_HEADER} HINTS ${include_folders} ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
  if(ARG_LIBRARY)
    find_library(${name}_LIBRARY ${ARG_LIBRARY} HINTS ${link_folders} ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES})
  endif()
  if(${name}_INCLUDE_DIR AND (${name}_LIBRARY OR NOT ARG_LIBRARY))
    add_library(${target} INTERFACE IMPORTED)
    target_include_directories(${target} INTERFACE "${${name}_INCLUDE_DIR}")
    target_link_libraries(${target} INTERFACE ${${name}_LIBRARY})
  endif()
endfunction()

if(NOT TARGET nlohmann_json::nlohmann_json)
  find_package(nlohmann_json QUIET)
endif()
if(NOT TARGET yaml-cpp AND NOT TARGET yaml-cpp::yaml-cpp)
  find_package(yaml-cpp QUIET)
endif()
if(NOT TARGET yaml-cpp AND TARGET yaml-cpp::yaml-cpp)  # its name since 0.8
  add_library(yaml-cpp INTERFACE IMPORTED)
  target_link_libraries(yaml-cpp INTERFACE yaml-cpp::yaml-cpp)
endif()
conclave_find_files(yaml HEADER yaml.h LIBRARY yaml)
conclave_find_files(tomlplusplus::tomlplusplus HEADER toml++/toml.h)
conclave_find_files(pcre2-8 HEADER pcre2.h LIBRARY pcre2-8)
conclave_find_files(re2::re2 HEADER re2/re2.h LIBRARY re2)

set(CONCLAVE_MISSING_PARSERS "")
foreach(wanted IN ITEMS
    "nlohmann_json::nlohmann_json=nlohmann_json (nlohmann-json3-dev)"
    "yaml-cpp=yaml-cpp (libyaml-cpp-dev)"
    "yaml=libyaml (libyaml-dev)"
    "tomlplusplus::tomlplusplus=toml++ (libtomlplusplus-dev)"
    "pcre2-8=PCRE2 (libpcre2-dev)"
    "re2::re2=RE2 (libre2-dev)")
  string(REGEX MATCH "^(.+)=(.+)$" wanted "${wanted}")
  if(NOT TARGET ${CMAKE_MATCH_1})
    list(APPEND CONCLAVE_MISSING_PARSERS "${CMAKE_MATCH_2}")
  endif()
endforeach()
