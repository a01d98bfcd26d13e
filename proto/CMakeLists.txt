# The messages of the APIs that we serve: cairn_proto. Our warning flags do not apply to generated
# code.
set(protos
  proto/cairn/backup.proto
  proto/cairn/monitor.proto
  proto/cairn/stores.proto
  proto/etcd/auth.proto
  proto/etcd/election.proto
  proto/etcd/kv.proto
  proto/etcd/lock.proto
  proto/etcd/rpc.proto
  proto/grpc/health.proto)

set(generated)
foreach(proto ${protos})
  string(REGEX REPLACE "\\.proto$" ".pb" stem ${PROJECT_BINARY_DIR}/generated/${proto})
  list(APPEND generated ${stem}.cc ${stem}.h)
  add_custom_command(
    OUTPUT ${stem}.cc ${stem}.h
    COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=${PROJECT_BINARY_DIR}/generated
      ${PROJECT_SOURCE_DIR}/${proto}
    DEPENDS ${PROJECT_SOURCE_DIR}/${proto} protobuf::protoc
    VERBATIM)
endforeach()
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/generated)

add_custom_target(cairn_proto_sources DEPENDS ${generated})
add_library(cairn_proto STATIC ${generated})
add_dependencies(cairn_proto cairn_proto_sources)
target_link_libraries(cairn_proto PUBLIC protobuf::libprotobuf)
target_include_directories(cairn_proto SYSTEM PUBLIC ${PROJECT_BINARY_DIR}/generated)
