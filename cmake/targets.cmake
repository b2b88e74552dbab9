include(joined_sources)
include(source_marks)

# conclave_library(<name> SOURCES a.cc ... DEPS lib ... [OWN lib ...]): a static library whose includes start at the repository root.
# SOURCES may contain APART (cmake/joined_sources.cmake).
# <name>_sim is the same library for the simulator, with the seeded bugs and probes that do not exist in production
# (base/seeded_bug.h, base/probe.h). It is built only where something links it, and links the _sim form of each
# dependency that has one, so a program holds either form of all of them and never a mix. OWN is what its headers do not show. With SIMULATION the plain form,
# too, is built only where something links it.
function(conclave_library name)
  cmake_parse_arguments(ARG "SIMULATION" "" "SOURCES;DEPS;OWN" ${ARGN})
  set(only_linked "")
  if(ARG_SIMULATION)
    set(only_linked EXCLUDE_FROM_ALL)
  endif()
  conclave_split_sources(two_forms one_form ${ARG_SOURCES})
  set(same_objects "")
  if(one_form)
    add_library(${name}_same OBJECT EXCLUDE_FROM_ALL ${one_form})
    target_include_directories(${name}_same PUBLIC "${PROJECT_SOURCE_DIR}")
    target_link_libraries(${name}_same PRIVATE ${ARG_DEPS} ${ARG_OWN})
    conclave_join_sources(${name}_same ${ARG_SOURCES})
    conclave_precompile(${name}_same KIND library DEPS ${ARG_DEPS})
    set(same_objects $<TARGET_OBJECTS:${name}_same>)
  endif()
  add_library(${name} STATIC ${only_linked} ${two_forms} ${same_objects})
  target_include_directories(${name} PUBLIC "${PROJECT_SOURCE_DIR}")
  target_link_libraries(${name} PUBLIC ${ARG_DEPS} PRIVATE ${ARG_OWN})

  add_library(${name}_sim STATIC EXCLUDE_FROM_ALL ${two_forms} ${same_objects})
  target_include_directories(${name}_sim PUBLIC "${PROJECT_SOURCE_DIR}")
  target_compile_definitions(${name}_sim PUBLIC CONCLAVE_SIMULATION=1)
  # Decided when the build files are written, for a dependency may be defined later than this.
  list(TRANSFORM ARG_DEPS REPLACE "^(.+)$" "$<IF:$<TARGET_EXISTS:\\1_sim>,\\1_sim,\\1>" OUTPUT_VARIABLE sim_deps)
  list(TRANSFORM ARG_OWN REPLACE "^(conclave_.+)$" "$<IF:$<TARGET_EXISTS:\\1_sim>,\\1_sim,\\1>" OUTPUT_VARIABLE sim_own)
  target_link_libraries(${name}_sim PUBLIC ${sim_deps} PRIVATE ${sim_own})
  foreach(form IN ITEMS ${name} ${name}_sim)
    set_target_properties(${form} PROPERTIES LINKER_LANGUAGE CXX)  # all of its sources may be in ${name}_same
    conclave_join_sources(${form} ${ARG_SOURCES})
    conclave_precompile(${form} KIND library DEPS ${ARG_DEPS})
  endforeach()
endfunction()

# conclave_split_sources(<two_forms> <one_form> a.cc ...): into those that have a form of their own for the simulator and those
# that are the same in both, most of them, which are compiled once. A header must never make the difference (tidy sees to it).
# With CONCLAVE_ONE_FORM set, no source has a form for the simulator.
function(conclave_split_sources two_forms one_form)
  list(REMOVE_ITEM ARGN APART)
  set(two "")
  set(one "")
  foreach(source IN LISTS ARGN)
    file(STRINGS "${source}" marks REGEX "${CONCLAVE_SIMULATION_MARK}" LIMIT_COUNT 1)
    if(marks AND NOT CONCLAVE_ONE_FORM)
      list(APPEND two ${source})
    else()
      list(APPEND one ${source})
    endif()
  endforeach()
  set(${two_forms} ${two} PARENT_SCOPE)
  set(${one_form} ${one} PARENT_SCOPE)
endfunction()

# conclave_executable(<name> a.cc ...): an executable whose sources are joined.
function(conclave_executable name)
  set(sources ${ARGN})
  list(REMOVE_ITEM sources APART)
  add_executable(${name} ${sources})
  conclave_join_sources(${name} ${ARGN})
endfunction()

# conclave_program(<name> SOURCES a_main.cc ... DEPS lib ...): an executable in bin. Its allocations are jemalloc's, but a
# sanitizer must see them itself.
function(conclave_program name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  conclave_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPS})
  if(NOT CONCLAVE_SANITIZE)
    target_link_libraries(${name} PRIVATE PkgConfig::jemalloc)
  endif()
  conclave_precompile(${name} KIND library DEPS ${ARG_DEPS})
  if(TARGET system_tests)
    add_dependencies(system_tests ${name})
  endif()
endfunction()

# The headers of all messages, and nothing compiled: enough for tools that read the sources (.ci/lint).
add_custom_target(conclave_generated_headers)

# conclave_generated_code(<target>): compiles protoc's output without warnings. Sanitizers check its memory accesses only.
function(conclave_generated_code target)
  target_compile_options(${target} PRIVATE -w)
  set_target_properties(${target} PROPERTIES CONCLAVE_UNCOUNTED ON)
  conclave_join_messages(${target})
  if(CONCLAVE_SANITIZE)
    target_compile_options(${target} PRIVATE ${CONCLAVE_UNOPTIMISED_OPTIONS})
  endif()
  if(CONCLAVE_SANITIZE MATCHES undefined)
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)
  endif()
endfunction()

# conclave_protos(<name> FILES a.proto ... [GRPC]): the messages of the files, generated as if in the source tree, so that
# they are included as "kvstore/proto/a.pb.h". With GRPC, the stubs of grpc++ as well.
function(conclave_protos name)
  cmake_parse_arguments(ARG "GRPC" "" "FILES;DEPS" ${ARGN})
  set(generated "")
  foreach(file IN LISTS ARG_FILES)
    string(REGEX REPLACE "\\.proto$" "" stem "${file}")
    set(out "${PROJECT_BINARY_DIR}/generated")
    set(outputs "${out}/${stem}.pb.cc" "${out}/${stem}.pb.h")
    set(plugin "--cpp_out=${out}")
    if(ARG_GRPC)
      set(outputs "${out}/${stem}.grpc.pb.cc" "${out}/${stem}.grpc.pb.h")
      set(plugin "--grpc_out=${out}" "--plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>")
    endif()
    add_custom_command(
      OUTPUT ${outputs}
      COMMAND ${CMAKE_COMMAND} -E make_directory "${out}"
      COMMAND protobuf::protoc -I "${PROJECT_SOURCE_DIR}" ${plugin} "${PROJECT_SOURCE_DIR}/${file}"
      DEPENDS "${PROJECT_SOURCE_DIR}/${file}"
      COMMENT "protoc ${file}"
      VERBATIM)
    list(APPEND generated ${outputs})
  endforeach()
  add_custom_target(${name}_headers DEPENDS ${generated})
  add_dependencies(conclave_generated_headers ${name}_headers)
  add_library(${name} STATIC ${generated})
  target_include_directories(${name} SYSTEM PUBLIC "${PROJECT_BINARY_DIR}/generated")
  target_link_libraries(${name} PUBLIC protobuf::libprotobuf ${ARG_DEPS})
  conclave_generated_code(${name})
endfunction()
