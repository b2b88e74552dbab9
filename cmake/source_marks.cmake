# The build depends on two facts in the text of a source: whether it has a form for the simulator (conclave_split_sources), and whether
# it has a Timing or Full suite (conclave_has_suite). Every build lists these marks, and reruns CMake only if the list has changed.

set(CONCLAVE_SIMULATION_MARK "base/(seeded_bug|probe)[.]h|CONCLAVE_SIMULATION")
set(CONCLAVE_SUITE_MARK "^[A-Z_]*TEST[A-Z_]*[(][A-Za-z0-9]*")

# conclave_watch_source_marks(<folder>...): reruns CMake when a source in these folders gains or loses a mark.
function(conclave_watch_source_marks)
  set(marks "${PROJECT_BINARY_DIR}/source-marks")
  set(list_marks env LC_ALL=C sh -c [[grep -rEo --include='*.cc' "$@" | sort -u >"$0"]] "${marks}.new"
    "${CONCLAVE_SIMULATION_MARK}|${CONCLAVE_SUITE_MARK}(Timing|Full)," ${ARGN})
  execute_process(COMMAND ${list_marks} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}" COMMAND_ERROR_IS_FATAL ANY)
  file(COPY_FILE "${marks}.new" "${marks}" ONLY_IF_DIFFERENT)
  add_custom_command(OUTPUT "${marks}" "${marks}.always"  # the second never exists
    COMMAND ${list_marks}
    COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${marks}.new" "${marks}"
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
    COMMENT "Checking the marks in the sources"
    VERBATIM)
  add_custom_target(conclave_source_marks ALL DEPENDS "${marks}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${marks}")
endfunction()
