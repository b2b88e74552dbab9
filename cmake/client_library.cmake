# The client library as users get it. conclave::client is what a program links that has this project in its own build, and
# what our examples link: the headers, and the code behind them out of sight.
add_library(conclave_user_client INTERFACE)
add_library(conclave::client ALIAS conclave_user_client)
target_link_libraries(conclave_user_client INTERFACE conclave_client_headers $<LINK_ONLY:conclave_client_library>)
target_compile_features(conclave_user_client INTERFACE cxx_std_20)

# conclave::core is the same without configuration and feature flags, and so without their parsers.
add_library(conclave_user_core INTERFACE)
add_library(conclave::core ALIAS conclave_user_core)
target_link_libraries(conclave_user_core INTERFACE
  conclave_client_headers $<LINK_ONLY:conclave_client_recipes> $<LINK_ONLY:conclave_client_threads>)
target_compile_features(conclave_user_core INTERFACE cxx_std_20)

if(NOT PROJECT_IS_TOP_LEVEL)
  if(NOT CONCLAVE_MISSING_PARSERS)
    target_link_libraries(conclave_user_client INTERFACE nlohmann_json::nlohmann_json)  # <conclave/config.h> includes it
  endif()
  set_target_properties(conclave_client_headers PROPERTIES SYSTEM ON)  # the program's warnings are not for them
  return()
endif()

# What is installed is libconclave, one archive and one shared library, made of the objects of all libraries of ours that the
# client consists of. So they are compiled once, for the tests and for users, and as a shared library needs it.

# conclave_collect_objects(<target> <targets>): appends to <targets> those that have the objects behind a library of ours.
function(conclave_collect_objects target targets)
  # What is the same in the simulator has a target of its own.
  foreach(part IN ITEMS ${target} ${target}_same)
    if(TARGET ${part} AND NOT part IN_LIST ${targets})
      get_target_property(type ${part} TYPE)
      if(NOT type STREQUAL INTERFACE_LIBRARY)
        list(APPEND ${targets} ${part})
      endif()
    endif()
  endforeach()
  get_target_property(links ${target} INTERFACE_LINK_LIBRARIES)
  list(TRANSFORM links REPLACE "^\\$<LINK_ONLY:(.+)>$" "\\1")
  list(FILTER links INCLUDE REGEX "^conclave_")
  foreach(link IN LISTS links)
    if(NOT link IN_LIST ${targets})
      conclave_collect_objects(${link} ${targets})
    endif()
  endforeach()
  set(${targets} ${${targets}} PARENT_SCOPE)
endfunction()

# conclave_publish_objects(<objects> <links> target ...): compiles the targets as a shared library needs them. Returns their objects, and
# the libraries of others that those need.
function(conclave_publish_objects objects_variable links_variable)
  # The public headers make visible what they declare; all the rest is hidden.
  set_target_properties(${ARGN} PROPERTIES
    POSITION_INDEPENDENT_CODE ON
    CXX_VISIBILITY_PRESET hidden
    VISIBILITY_INLINES_HIDDEN ON
    CONCLAVE_PRECOMPILED_KIND libconclave)
  set(objects "")
  set(all_links "")
  foreach(target IN LISTS ARGN)
    list(APPEND objects $<TARGET_OBJECTS:${target}>)
    get_target_property(links ${target} LINK_LIBRARIES)
    if(links)
      list(APPEND all_links ${links})
    endif()
  endforeach()
  list(REMOVE_DUPLICATES all_links)
  list(FILTER all_links EXCLUDE REGEX "^conclave_")
  list(SORT all_links)
  set(${objects_variable} ${objects} PARENT_SCOPE)
  set(${links_variable} ${all_links} PARENT_SCOPE)
endfunction()

set(libconclave_targets "")
conclave_collect_objects(conclave_client_library libconclave_targets)
conclave_publish_objects(libconclave_objects libconclave_links ${libconclave_targets})

add_library(conclave_static STATIC ${libconclave_objects})
add_library(conclave_shared SHARED ${libconclave_objects})
set(CONCLAVE_SOVERSION 0)  # goes up when programs must be compiled anew
set(exported_symbols "${PROJECT_SOURCE_DIR}/packaging/libconclave.map")
set_target_properties(conclave_shared PROPERTIES
  VERSION ${PROJECT_VERSION} SOVERSION ${CONCLAVE_SOVERSION} LINK_DEPENDS "${exported_symbols}")
target_link_options(conclave_shared PRIVATE
  "LINKER:--version-script=${exported_symbols}" LINKER:--no-undefined LINKER:--as-needed)
foreach(library IN ITEMS conclave_static conclave_shared)
  set_target_properties(${library} PROPERTIES
    OUTPUT_NAME conclave EXPORT_NAME client LINKER_LANGUAGE CXX
    ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib" LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
  target_link_libraries(${library} PUBLIC absl::any_invocable absl::status absl::statusor nlohmann_json::nlohmann_json
    PRIVATE ${libconclave_links})
  target_compile_features(${library} INTERFACE cxx_std_20)
endforeach()
