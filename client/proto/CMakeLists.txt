# The client's own form of the store's messages. A program that uses the library may hold etcd's messages as well, its own or
# another library's, and Protobuf ends a program that holds two of one name. So these have a package of their own, and
# they register nothing: of the lite runtime, which libprotobuf has too.
set(generated "${PROJECT_BINARY_DIR}/generated")
set(outputs "")
set(inputs "")
foreach(name IN ITEMS auth features kv rpc)
  set(original "${PROJECT_SOURCE_DIR}/kvstore/proto/${name}.proto")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${original}")
  file(READ "${original}" text)
  string(REGEX REPLACE "package [a-z]+;" "package conclave.wire;\n\noption optimize_for = LITE_RUNTIME;" text "${text}")
  string(REGEX REPLACE "(mvccpb|authpb)\\." "" text "${text}")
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
add_custom_target(conclave_client_protos_headers DEPENDS ${outputs})
add_dependencies(conclave_generated_headers conclave_client_protos_headers)
add_library(conclave_client_protos STATIC ${outputs})
target_include_directories(conclave_client_protos SYSTEM PUBLIC "${generated}")
target_link_libraries(conclave_client_protos PUBLIC protobuf::libprotobuf)
conclave_generated_code(conclave_client_protos)
