# Finds the client's libraries for a parent project, unless the parent has defined their targets. The configuration parsers are
# optional, because conclave::core does not use them. CONCLAVE_MISSING_PARSERS lists those that were not found.

foreach(wanted IN ITEMS Protobuf:protobuf::libprotobuf OpenSSL:OpenSSL::Crypto)
  string(REGEX MATCH "^([^:]+):(.+)$" wanted "${wanted}")
  if(NOT TARGET ${CMAKE_MATCH_2})
    find_package(${CMAKE_MATCH_1} REQUIRED)
  endif()
endforeach()

include(library_checks)
conclave_check_abseil(CONCLAVE_GRPC_DEFINITIONS)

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
conclave_find_files(tomlplusplus::tomlplusplus HEADER toml++/toml.h)
conclave_find_files(yaml::conclave HEADER yaml.h LIBRARY yaml)
conclave_find_files(pcre2-8::conclave HEADER pcre2.h LIBRARY pcre2-8)
conclave_find_files(re2::re2 HEADER re2/re2.h LIBRARY re2)

set(CONCLAVE_MISSING_PARSERS "")
foreach(wanted IN ITEMS
    "nlohmann_json::nlohmann_json=nlohmann_json (nlohmann-json3-dev)"
    "yaml-cpp=yaml-cpp (libyaml-cpp-dev)"
    "tomlplusplus::tomlplusplus=toml++ (libtomlplusplus-dev)"
    "re2::re2=RE2 (libre2-dev)")
  string(REGEX MATCH "^(.+)=(.+)$" wanted "${wanted}")
  if(NOT TARGET ${CMAKE_MATCH_1})
    list(APPEND CONCLAVE_MISSING_PARSERS "${CMAKE_MATCH_2}")
  endif()
endforeach()

# conclave_finish_parsers(<undefined> <missing>): uses the system's libyaml and PCRE2 for the targets that are still undefined, and reports
# all missing parsers. It runs at the end of the parent's configuration, because the parent may define these two after it adds Conclave.
function(conclave_finish_parsers undefined missing)
  foreach(wanted IN ITEMS "yaml;libyaml (libyaml-dev)" "pcre2-8;PCRE2 (libpcre2-dev)")
    list(POP_FRONT wanted target description)
    if(TARGET ${target} OR NOT target IN_LIST undefined)
      continue()
    elseif(TARGET ${target}::conclave)
      add_library(${target} ALIAS ${target}::conclave)
    else()
      list(APPEND missing "${description}")
    endif()
  endforeach()
  if(NOT missing)
    return()
  endif()
  # The parent may link only conclave::core. So the error is a build step, which precedes any target that needs the parsers.
  list(JOIN missing ", " missing)
  message(STATUS "conclave::core is available. conclave::client also needs: ${missing}")
  add_custom_target(conclave_missing_parsers
    COMMAND "${CMAKE_COMMAND}" -E echo "error: conclave::client needs libraries that CMake did not find: ${missing}."
      "Install them and run CMake again, or link conclave::core, which has keys, elections and locks."
    COMMAND "${CMAKE_COMMAND}" -E false
    VERBATIM)
  foreach(target IN ITEMS conclave_user_client conclave_config_text_same conclave_config_schema_same)
    if(TARGET ${target})
      add_dependencies(${target} conclave_missing_parsers)
    endif()
  endforeach()
endfunction()

set(undefined "")
foreach(target IN ITEMS yaml pcre2-8)
  if(NOT TARGET ${target})
    list(APPEND undefined ${target})
  endif()
  if(TARGET ${target}::conclave)
    set_target_properties(${target}::conclave PROPERTIES IMPORTED_GLOBAL ON)
  endif()
endforeach()
# EVAL expands the arguments now, because the top folder does not see these variables.
cmake_language(EVAL CODE
  "cmake_language(DEFER DIRECTORY [[${CMAKE_SOURCE_DIR}]] CALL conclave_finish_parsers [[${undefined}]] [[${CONCLAVE_MISSING_PARSERS}]])")
