# Precompiled headers. Most of what the compiler reads is the standard library, Abseil, Protobuf and GoogleTest, the same for
# every file; read once, a release build takes half the time. None of our own headers are in them, except for the messages
# generated from kvstore/proto, so a change of ours never rebuilds more than what includes it.
#
# A precompiled header hides a missing include, so the debug preset goes without. And
# GCC forgets with it what libstdc++ silences for its own code: should -Warray-bounds or -Wstringop-overflow blame char_traits.h
# for a `string + "literal"`, say it with append or fmt::format.

option(CONCLAVE_PRECOMPILED_HEADERS "Read the headers that nearly every file includes only once" ON)

# conclave_precompile(<target> KIND library|test DEPS lib ...): has the target use the precompiled header that fits.
function(conclave_precompile target)
  cmake_parse_arguments(ARG "" "KIND" "DEPS" ${ARGN})
  set_target_properties(${target} PROPERTIES CONCLAVE_PRECOMPILED_KIND ${ARG_KIND} CONCLAVE_DEPS "${ARG_DEPS}")
  set_property(GLOBAL APPEND PROPERTY CONCLAVE_PRECOMPILE ${target})
endfunction()

# Call it when all targets are known: only then is it known what links the messages, and so may have them precompiled.
function(conclave_reuse_precompiled_headers)
  if(NOT CONCLAVE_PRECOMPILED_HEADERS)
    return()
  endif()
  get_property(targets GLOBAL PROPERTY CONCLAVE_PRECOMPILE)
  foreach(target IN LISTS targets)
    conclave_precompiled_header_for(${target} header)
    # All that the headers take from a target's definitions; not every target links fmt.
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:fmt::fmt,INTERFACE_COMPILE_DEFINITIONS>)
    target_precompile_headers(${target} REUSE_FROM ${header})
  endforeach()
endfunction()

# conclave_precompiled_header_for(<target> <variable>): returns the name of the precompiled header that suits the target, and
# defines that header on first use. GCC accepts it only if it was compiled with the target's options (-Winvalid-pch reports that).
function(conclave_precompiled_header_for target variable)
  get_target_property(kind ${target} CONCLAVE_PRECOMPILED_KIND)
  set(name conclave_precompiled_${kind})
  set(headers
    <algorithm> <array> <atomic> <charconv> <chrono> <cstddef> <cstdint> <deque> <functional> <limits> <map> <memory>
    <mutex> <optional> <set> <string> <string_view> <thread> <utility> <variant> <vector>
    <absl/container/btree_set.h> <absl/container/flat_hash_map.h> <absl/container/flat_hash_set.h> <absl/functional/any_invocable.h>
    <absl/status/status.h> <absl/status/statusor.h> <fmt/format.h> <nlohmann/json.hpp>)
  set(deps absl::any_invocable absl::flat_hash_map absl::statusor fmt::fmt nlohmann_json::nlohmann_json)
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    list(APPEND headers <cmake/common_templates.h>)  # a full path would make ccache miss in another clone
  endif()
  if(kind STREQUAL test)
    list(APPEND headers <gmock/gmock.h> <gtest/gtest.h>)
    list(APPEND deps GTest::gmock)
  endif()

  conclave_links(${target} conclave_protos server_messages)
  conclave_links(${target} conclave_client_protos client_messages)
  if(server_messages)
    string(APPEND name _with_protos)
    list(APPEND headers <kvstore/proto/rpc.pb.h>)
    list(APPEND deps conclave_protos)
  elseif(client_messages)
    string(APPEND name _with_client_protos)
    list(APPEND headers <client/proto/rpc.pb.h>)
    list(APPEND deps conclave_client_protos)
    # For conclavectl and the other tools. GCC would reject the header, because CLI11 tests NOMINMAX, which only some targets define.
    if(kind STREQUAL library AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
      list(APPEND headers <CLI/CLI.hpp>)
      list(APPEND deps CLI11::CLI11)
    endif()
  endif()

  set(options "")
  get_target_property(target_options ${target} COMPILE_OPTIONS)
  if(-O0 IN_LIST target_options)
    string(APPEND name _unoptimised)
    set(options ${CONCLAVE_UNOPTIMISED_OPTIONS})
  elseif(-Og IN_LIST target_options)
    string(APPEND name _less_optimised)
    set(options -Og)
  endif()

  set(${variable} ${name} PARENT_SCOPE)
  if(TARGET ${name})
    return()
  endif()
  set(no_source "${PROJECT_BINARY_DIR}/precompiled/none.cc")
  file(CONFIGURE OUTPUT "${no_source}" CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL "${no_source}")
  target_link_libraries(${name} PRIVATE ${deps})
  target_include_directories(${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  target_compile_options(${name} PRIVATE ${options})
  target_precompile_headers(${name} PRIVATE ${headers})
  foreach(property IN ITEMS POSITION_INDEPENDENT_CODE CXX_VISIBILITY_PRESET VISIBILITY_INLINES_HIDDEN)
    get_property(value TARGET ${target} PROPERTY ${property})
    set_property(TARGET ${name} PROPERTY ${property} ${value})
  endforeach()
endfunction()

# conclave_links(<target> <library> <variable>): returns true if the target links the library, directly or not.
function(conclave_links target library variable)
  get_target_property(links ${target} CONCLAVE_LINKS_${library})
  if(links STREQUAL links-NOTFOUND)
    set(links FALSE)
    get_target_property(deps ${target} CONCLAVE_DEPS)
    if(NOT deps AND target MATCHES "^conclave_")  # an interface library
      get_target_property(deps ${target} INTERFACE_LINK_LIBRARIES)
    endif()
    foreach(dep IN LISTS deps)
      if(dep STREQUAL library)
        set(links TRUE)
      elseif(TARGET ${dep} AND NOT links)
        conclave_links(${dep} ${library} links)
      endif()
    endforeach()
    set_target_properties(${target} PROPERTIES CONCLAVE_LINKS_${library} ${links})
  endif()
  set(${variable} ${links} PARENT_SCOPE)
endfunction()
