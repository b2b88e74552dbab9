# Unity builds. Most of the time to compile a source goes into its headers and their templates, which are much the same in all sources
# of a target. So a target's sources are compiled as one unit. The debug preset goes without: each must also compile by itself.
# GCC inlines less in a joined unit, where fewer functions have a single caller. Hot functions therefore have the attribute gnu::flatten.
option(CONCLAVE_JOINED_SOURCES "Compile the sources of a target together" ON)

# In a joined source, GCC takes a class of an anonymous namespace for a part of a header, and warns if a coroutine's frame holds it.
if(CONCLAVE_JOINED_SOURCES AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  add_compile_options(-Wno-subobject-linkage)
endif()

# conclave_join_sources(<target> [a.cc ... [APART b.cc ...] ...]): compiles the target's sources as one unit. Each APART starts another
# unit, for sources whose local names collide with those of the others. A unit is named after its first source.
function(conclave_join_sources target)
  if(NOT CONCLAVE_JOINED_SOURCES)
    return()
  endif()
  if(NOT "APART" IN_LIST ARGN)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  set(unit "")
  foreach(source IN LISTS ARGN)
    if(source STREQUAL "APART")
      set(unit "")
      continue()
    elseif(unit STREQUAL "")
      string(MAKE_C_IDENTIFIER "${source}" unit)
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
  endforeach()
endfunction()

# conclave_join_messages(<target>): compiles protoc's output as one unit. Each of its sources defines the same two static arrays, which
# get names of their own here. Other versions of protoc use other names, so their output is not joined. Nor is that of a subproject,
# because a program then could not link some of the messages without registering all of them. The client's messages register nothing.
function(conclave_join_messages target)
  if(NOT CONCLAVE_JOINED_SOURCES OR NOT Protobuf_VERSION MATCHES "^3\\.21\\."
     OR NOT (PROJECT_IS_TOP_LEVEL OR target STREQUAL "conclave_client_protos"))
    return()
  endif()
  get_target_property(files ${target} SOURCES)
  set(headers "")
  set(sources "")
  foreach(file IN LISTS files)
    file(RELATIVE_PATH path "${PROJECT_BINARY_DIR}/generated" "${file}")
    string(MAKE_C_IDENTIFIER "${path}" id)
    if(path MATCHES "\\.h$")
      string(APPEND headers "#include <${path}>\n")
    else()
      string(APPEND sources "#define schemas schemas_${id}\n#define file_default_instances instances_${id}\n"
        "#include <${path}>\n#undef schemas\n#undef file_default_instances\n")
    endif()
  endforeach()
  set(unit "${PROJECT_BINARY_DIR}/generated/${target}.cc")
  file(CONFIGURE OUTPUT "${unit}" CONTENT "${headers}${sources}")
  set_source_files_properties(${files} PROPERTIES HEADER_FILE_ONLY ON)
  target_sources(${target} PRIVATE "${unit}")
endfunction()
