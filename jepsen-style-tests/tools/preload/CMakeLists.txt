# Into every member that a test gives bad disks and clocks (jepsen-style-tests/tools/cluster). It links nothing of ours, and goes into
# programs that were built without sanitizers.
add_library(conclave_faults SHARED clocks.cc disk.cc journal.cc names.cc settings.cc)
target_include_directories(conclave_faults PRIVATE "${PROJECT_SOURCE_DIR}")
target_compile_options(conclave_faults PRIVATE -fno-exceptions -fno-rtti -fno-sanitize=all -U_FORTIFY_SOURCE)
target_link_options(conclave_faults PRIVATE -fno-sanitize=all LINKER:--as-needed)
target_link_libraries(conclave_faults PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(conclave_faults PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}" CONCLAVE_UNCOUNTED ON)
if(TARGET unsanitized_tests)
  add_dependencies(unsanitized_tests conclave_faults)
  add_dependencies(system_tests conclave_faults)
endif()
