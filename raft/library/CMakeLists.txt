# <conclave/raft.h>. It includes <conclave/abseil_check.h>, which is with the client's headers.
add_library(conclave_raft_headers INTERFACE)
target_include_directories(conclave_raft_headers INTERFACE "${PROJECT_SOURCE_DIR}/raft/include" "${PROJECT_SOURCE_DIR}/client/include")
target_link_libraries(conclave_raft_headers INTERFACE absl::status absl::statusor)

conclave_library(conclave_raft_library
  SOURCES
    admission.cc envelope.cc first_start.cc logged_members.cc member.cc member_table.cc node.cc recovery.cc snapshot_file.cc
    snapshot_saver.cc snapshot_store.cc storage.cc tcp_network.cc user_machine.cc
  DEPS conclave_peer conclave_raft_headers conclave_raft_replica)

# Defines conclave::<name> for a program that has this project in its own build. cmake/raft_library.cmake makes the installed form.
function(conclave_raft_user_target name library)
  add_library(conclave_user_${name} INTERFACE)
  add_library(conclave::${name} ALIAS conclave_user_${name})
  target_link_libraries(conclave_user_${name} INTERFACE conclave_raft_headers $<LINK_ONLY:${library}>)
  target_compile_features(conclave_user_${name} INTERFACE cxx_std_20)
endfunction()
conclave_raft_user_target(raft conclave_raft_library)
if(NOT PROJECT_IS_TOP_LEVEL)
  set_target_properties(conclave_raft_headers PROPERTIES SYSTEM ON)  # the program's warnings are not for them
  return()
endif()

conclave_test(raft_library_test SOURCES admission_test.cc node_faults_test.cc node_test.cc snapshot_saver_test.cc snapshot_store_test.cc
  user_machine_test.cc DEPS conclave_raft_library SHARDS 3 ASAN)

add_executable(counter ../example/counter.cc)
target_link_libraries(counter PRIVATE conclave::raft)
set_target_properties(counter PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin/examples")
add_dependencies(system_tests counter)
