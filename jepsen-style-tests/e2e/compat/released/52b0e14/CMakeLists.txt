# A project as a user of release 52b0e14 wrote it. That release installed nothing. Do not adapt this folder to later changes.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 17)
add_subdirectory("${CONCLAVE_SOURCE}" conclave)

add_executable(program program.cc)
target_link_libraries(program PRIVATE conclave_client)

# A program could also name the parts of the client, to call other methods of the API.
foreach(target IN ITEMS conclave_base conclave_protos conclave_grpc_stubs)
  if(NOT TARGET ${target})
    message(FATAL_ERROR "the target ${target} is missing")
  endif()
endforeach()
