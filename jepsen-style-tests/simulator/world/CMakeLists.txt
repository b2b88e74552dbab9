# The parts that do not depend on the server. conclave::raft_testing uses them too.
conclave_library(conclave_sim_base
  SOURCES links_base.cc member_lane.cc network.cc partition.cc scheduler.cc sim_disk.cc trace.cc
  DEPS conclave_base fmt::fmt)
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

include(disk.cmake)
include(invariants.cmake)

conclave_library(conclave_sim_world SIMULATION
  SOURCES garbled.cc member.cc member_links.cc membership.cc sim_call.cc world.cc permission_change.cc
  DEPS
    conclave_api conclave_checker conclave_kvstore conclave_raft_transport conclave_raft_wal conclave_rpc
    conclave_sim_disk conclave_sim_invariants conclave_stages fmt::fmt)
include(world_tests.cmake)
