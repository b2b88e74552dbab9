include(disk.cmake)
include(invariants.cmake)

conclave_library(conclave_sim_world SIMULATION
  SOURCES
    garbled.cc member.cc member_lane.cc member_links.cc membership.cc network.cc scheduler.cc sim_call.cc trace.cc world.cc links_base.cc
    permission_change.cc
  DEPS
    conclave_api conclave_checker conclave_kvstore conclave_raft_transport conclave_raft_wal conclave_rpc
    conclave_sim_disk conclave_sim_invariants conclave_stages fmt::fmt)
include(world_tests.cmake)
