# conclave-chaos and conclave-cluster (docs/guides/testing-your-service.md): launchers in bin, and below lib/conclave what they start and their Python
# modules, which no other program shall find. The build folder gets launchers too. Component: testing.

if(NOT TARGET conclave-chaos-clients OR NOT CONCLAVE_PYTHON)
  return()
endif()

set(modules "${PROJECT_SOURCE_DIR}/jepsen-style-tests/tools")
set(launchers "${PROJECT_BINARY_DIR}/packaging/testing")
foreach(PACKAGE IN ITEMS chaos cluster)
  set(TOOL "conclave-${PACKAGE}")
  foreach(place IN ITEMS "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" "${launchers}")
    set(MODULES "${modules}")
    if(place STREQUAL "${launchers}")
      set(MODULES "../lib/conclave/python")
    endif()
    configure_file("${modules}/cluster/launcher.py.in" "${place}/${TOOL}" @ONLY
      FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
  endforeach()
  install(PROGRAMS "${launchers}/${TOOL}" DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT testing)
endforeach()

install(DIRECTORY "${modules}/chaos" "${modules}/cluster" DESTINATION lib/conclave/python COMPONENT testing
  FILES_MATCHING PATTERN "*.py" PATTERN "*.css" PATTERN "*.js" PATTERN "*.html" PATTERN "*.yaml" PATTERN "*.cc" PATTERN "*.h"
  PATTERN "*_test.py" EXCLUDE PATTERN "__pycache__" EXCLUDE PATTERN ".ruff_cache" EXCLUDE
  PATTERN "clients" EXCLUDE)  # the sources of conclave-chaos-clients
install(TARGETS conclave-chaos-clients conclave-gallery conclave-links RUNTIME DESTINATION lib/conclave COMPONENT testing)
install(TARGETS conclave_faults LIBRARY DESTINATION lib/conclave COMPONENT testing)
# Builds all that the two launchers start.
add_custom_target(conclave-chaos)
add_dependencies(conclave-chaos conclave conclavectl conclave-chaos-clients conclave-gallery conclave-links conclave_faults)
add_dependencies(installable conclave-chaos)
