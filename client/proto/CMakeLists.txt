# The client's own form of the store's messages. A program that uses the library may hold etcd's messages as well, its own or
# another library's, and Protobuf ends a program that holds two of one name. So these have a package of their own, and
# they register nothing: of the lite runtime, which libprotobuf has too.

# conclave_client_proto_library(<library> <name>...): compiles each kvstore/proto/<name>.proto to client/proto/<name>.pb.h, in
# the namespace conclave::wire.
function(conclave_client_proto_library library)
  set(generated "${PROJECT_BINARY_DIR}/generated")
  set(outputs "")
  set(inputs "")
  foreach(name IN LISTS ARGN)
    set(original "${PROJECT_SOURCE_DIR}/kvstore/proto/${name}.proto")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${original}")
    file(READ "${original}" text)
    string(REGEX REPLACE "package [a-z]+;" "package conclave.wire;\n\noption optimize_for = LITE_RUNTIME;" text "${text}")
    string(REGEX REPLACE "(mvccpb|authpb)\\." "" text "${text}")
    string(REGEX REPLACE "etcdserverpb\\.([A-Za-z]+ [a-z_]+ =)" "\\1" text "${text}")
    string(REPLACE "kvstore/proto/" "client/proto/" text "${text}")
    file(CONFIGURE OUTPUT "${generated}/client/proto/${name}.proto" CONTENT "${text}" @ONLY)
    list(APPEND inputs "${generated}/client/proto/${name}.proto")
    list(APPEND outputs "${generated}/client/proto/${name}.pb.cc" "${generated}/client/proto/${name}.pb.h")
  endforeach()
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc -I "${generated}" "--cpp_out=${generated}" ${inputs}
    DEPENDS ${inputs}
    COMMENT "protoc client/proto"
    VERBATIM)
  add_custom_target(${library}_headers DEPENDS ${outputs})
  add_dependencies(conclave_generated_headers ${library}_headers)
  add_library(${library} STATIC ${outputs})
  target_include_directories(${library} SYSTEM PUBLIC "${generated}")
  target_link_libraries(${library} PUBLIC protobuf::libprotobuf)
  if(NOT library STREQUAL "conclave_client_protos")
    target_link_libraries(${library} PUBLIC conclave_client_protos)
  endif()
  conclave_generated_code(${library})
endfunction()

conclave_client_proto_library(conclave_client_protos auth features kv rpc)
