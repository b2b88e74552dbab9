# The client's own form of the store's messages. A program that uses the library may hold etcd's messages as well, its own or
# another library's, and Protobuf ends a program that holds two of one name. So these have a package of their own, and
# they register nothing: of the lite runtime, which libprotobuf has too.

# conclave_client_proto_library(<library> <name>...): compiles each kvstore/proto/<name>.proto to client/proto/<name>.pb.h, in
# the namespace conclave::wire.
function(conclave_client_proto_library library)
  set(generated "${PROJECT_BINARY_DIR}/generated")
  set(script "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/rename.sed")
  file(MAKE_DIRECTORY "${generated}/client/proto")
  set(outputs "")
  set(inputs "")
  foreach(name IN LISTS ARGN)
    set(original "${PROJECT_SOURCE_DIR}/kvstore/proto/${name}.proto")
    add_custom_command(
      OUTPUT "${generated}/client/proto/${name}.proto"
      COMMAND sed -E -f "${script}" "${original}" > "${generated}/client/proto/${name}.proto"
      DEPENDS "${script}" "${original}"
      VERBATIM)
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
  add_dependencies(${library} ${library}_headers)
  target_include_directories(${library} SYSTEM PUBLIC "${generated}")
  target_link_libraries(${library} PUBLIC protobuf::libprotobuf)
  if(NOT library STREQUAL "conclave_client_protos")
    target_link_libraries(${library} PUBLIC conclave_client_protos)
    add_dependencies(${library}_headers conclave_client_protos_headers)  # for the files that it imports
  endif()
  conclave_generated_code(${library})
endfunction()

conclave_client_proto_library(conclave_client_protos auth features kv rpc)
