# The installed form of conclave::raft: libconclave-raft.a, made of the objects that the server links too.

set(raft_targets "")
conclave_collect_objects(conclave_raft_library raft_targets)
conclave_publish_objects(raft_objects raft_links ${raft_targets})

add_library(conclave_raft_static STATIC ${raft_objects})
set_target_properties(conclave_raft_static PROPERTIES
  OUTPUT_NAME conclave-raft EXPORT_NAME raft LINKER_LANGUAGE CXX ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib")
target_link_libraries(conclave_raft_static PUBLIC absl::status absl::statusor PRIVATE ${raft_links})
target_compile_features(conclave_raft_static INTERFACE cxx_std_20)
