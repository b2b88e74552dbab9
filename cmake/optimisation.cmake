# With CONCLAVE_OPTIMISE_TOOLS=OFF, only the libraries that are listed here are optimised. The rest compiles in half the time.
# Include this file when all targets are defined.
if(CONCLAVE_OPTIMISE_TOOLS)
  return()
endif()

install(CODE [[message(WARNING "these programs are only partly optimised; for production, run `cmake --preset release` and build again")]]
  ALL_COMPONENTS)

# conclave_link_first(<program> <library>...): links these optimised libraries before all other code, because the linker keeps the
# first copy of each inline function and template.
function(conclave_link_first program)
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:conclave_\\0>")
  target_link_options(${program} PRIVATE LINKER:--whole-archive ${ARGN} LINKER:--no-whole-archive)
endfunction()

block()
  # The code that runs for each put, get, transaction and watch event. The test `instructions` fails if a library is missing.
  set(replication api_requests base kv_auth kv_common kv_engine kv_lease kv_mvcc kv_watch kvstore raft_core raft_replica raft_transport
    raft_wal reply_budget rpc stages)
  set(request_path ${replication} http2 lanes metrics net peer protos)
  # Test code that runs for longer than it compiles.
  set(testing checker explore faults kv_store_oracle raft_core_checker raft_core_testing sim_base sim_world)

  set(folders ${source_folders})
  while(folders)
    list(POP_FRONT folders folder)
    get_directory_property(subfolders DIRECTORY "${folder}" SUBDIRECTORIES)
    list(APPEND folders ${subfolders})
    get_directory_property(targets DIRECTORY "${folder}" BUILDSYSTEM_TARGETS)
    foreach(target IN LISTS targets)
      string(REGEX REPLACE "^conclave_|_(same|sim)$" "" library ${target})
      if(NOT library IN_LIST request_path AND NOT library IN_LIST testing)
        set_property(TARGET ${target} APPEND PROPERTY COMPILE_OPTIONS ${CONCLAVE_UNOPTIMISED_OPTIONS})
      endif()
    endforeach()
  endwhile()

  conclave_link_first(conclave ${request_path})
  list(TRANSFORM replication APPEND _sim)
  foreach(program IN ITEMS conclave-sim sim_forming_test sim_runner_test)
    if(TARGET ${program})
      conclave_link_first(${program} ${replication} checker_sim protos sim_base_sim sim_world_sim)
    endif()
  endforeach()
  if(TARGET sim_raft_library_test)
    conclave_link_first(sim_raft_library_test base_sim raft_core_sim raft_replica_sim raft_wal_sim sim_base_sim)
  endif()
endblock()
