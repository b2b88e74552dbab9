# What a user of the library includes: <conclave/client.h> and its neighbours.
add_library(conclave_client_headers INTERFACE)
target_include_directories(conclave_client_headers INTERFACE "${CMAKE_CURRENT_SOURCE_DIR}/include")
target_link_libraries(conclave_client_headers INTERFACE absl::any_invocable absl::status absl::statusor)

add_subdirectory(proto)
add_subdirectory(transport)
# A parent project has no simulator, so it compiles these libraries in fewer units, which is faster. The test packaging_parsers checks
# that their local names do not collide then.
if(NOT PROJECT_IS_TOP_LEVEL)
  set(CONCLAVE_ONE_FORM ON)
endif()
add_subdirectory(core)
add_subdirectory(recipes)
unset(CONCLAVE_ONE_FORM)
add_subdirectory(credentials)
add_subdirectory(health)

# All of the library.
add_library(conclave_client_library INTERFACE)
if(NOT CONCLAVE_MISSING_PARSERS)  # cmake/subproject_dependencies.cmake
  add_subdirectory(documents)
  add_subdirectory(config)
  target_link_libraries(conclave_client_library INTERFACE conclave_client_flags)
endif()
target_link_libraries(conclave_client_library INTERFACE conclave_client_recipes conclave_client_threads)

# The older, blocking client (client/client.h). A parent project may have a gRPC without the code generator, which only this needs.
if(TARGET gRPC::grpc_cpp_plugin)
  conclave_protos(conclave_grpc_stubs GRPC FILES kvstore/proto/rpc.proto DEPS conclave_protos gRPC::grpc++)
  conclave_library(conclave_client
    SOURCES client.cc watch_stream.cc
    DEPS conclave_base conclave_protos conclave_grpc_stubs gRPC::grpc++ absl::statusor fmt::fmt)
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  # Its include path is the repository's root. As a system path, it comes after the program's own, which may have a base folder too.
  if(TARGET conclave_client)
    set_target_properties(conclave_client PROPERTIES SYSTEM ON)
  endif()
  return()  # other programs' builds need no more
endif()

conclave_test(client_test SOURCES client_test.cc DEPS conclave_client SLOW_UNDER_TSAN)

conclave_test(client_threads_test SOURCES core/callbacks_test.cc core/dial_pace_test.cc core/signals_test.cc core/threads_test.cc DEPS conclave_client_threads SLOW_UNDER_TSAN)
conclave_test(client_waiting_test SOURCES recipes/testing/waiting_test.cc DEPS conclave_testing_kit SLOW_UNDER_TSAN)

add_subdirectory(examples)
add_subdirectory(ctl)
