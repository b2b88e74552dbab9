# The installed forms of conclave::raft and its optional parts: static libraries, made of the objects that the server links too.

# conclave_raft_archive(<name> <library> <description>): conclave::<name>, with the objects of <library> that conclave::raft lacks.
function(conclave_raft_archive name library description)
  set(parts "")
  conclave_collect_objects(${library} parts)
  set(needs "")
  if(NOT name STREQUAL raft)
    set(common "")
    conclave_collect_objects(conclave_raft_library common)
    list(REMOVE_ITEM parts ${common})
    set(needs conclave_raft_static)
  endif()
  conclave_publish_objects(objects links ${parts})

  set(target conclave_${name}_static)
  string(REPLACE "_" "-" package conclave-${name})
  add_library(${target} STATIC ${objects})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME ${package} EXPORT_NAME ${name} LINKER_LANGUAGE CXX ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
  target_link_libraries(${target} PUBLIC ${needs} absl::status absl::statusor PRIVATE ${links})
  target_compile_features(${target} INTERFACE cxx_std_20)
  add_dependencies(installable ${target})
  install(FILES "${PROJECT_SOURCE_DIR}/raft/include/conclave/${name}.h" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/conclave" COMPONENT development)
  # Not named like the package, because conclave-raft.cmake includes every conclave-raft-*.cmake.
  install(TARGETS ${target} EXPORT conclave-${name} ARCHIVE COMPONENT development INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  install(EXPORT conclave-${name} NAMESPACE conclave:: DESTINATION "${config_dir}" COMPONENT development)

  list(FILTER links INCLUDE REGEX "^(absl::|OpenSSL::SSL)")
  list(TRANSFORM links REPLACE "^absl::" "absl_")
  list(TRANSFORM links REPLACE "^OpenSSL::SSL" "openssl")
  if(needs)
    list(PREPEND links conclave-raft)
  endif()
  list(JOIN links ", " requires)
  configure_file("${packaging}/conclave-raft.pc.in" "${PROJECT_BINARY_DIR}/packaging/${package}.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/packaging/${package}.pc" DESTINATION "${pkgconfig_dir}" COMPONENT development)
endfunction()

conclave_raft_archive(raft conclave_raft_library "Raft library that replicates your own state machine")
conclave_raft_archive(raft_testing conclave_raft_testing "Deterministic simulator for the state machines of conclave-raft")
conclave_raft_archive(raft_tls conclave_raft_tls "Mutual TLS for conclave-raft")
install(DIRECTORY "${PROJECT_SOURCE_DIR}/raft/example/" DESTINATION "${CMAKE_INSTALL_DATADIR}/conclave/examples/counter" COMPONENT development)
