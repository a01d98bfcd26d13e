# A library of messages. Our warning flags do not apply to generated code.
add_custom_target(cairn_proto_sources)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/generated)
function(cairn_messages library)
  set(generated)
  foreach(proto ${ARGN})
    string(REGEX REPLACE "\\.proto$" ".pb" stem ${PROJECT_BINARY_DIR}/generated/${proto})
    list(APPEND generated ${stem}.cc ${stem}.h)
    add_custom_command(
      OUTPUT ${stem}.cc ${stem}.h
      COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=${PROJECT_BINARY_DIR}/generated
        ${PROJECT_SOURCE_DIR}/${proto}
      DEPENDS ${PROJECT_SOURCE_DIR}/${proto} protobuf::protoc
      VERBATIM)
  endforeach()
  add_custom_target(${library}_generated DEPENDS ${generated})
  add_dependencies(cairn_proto_sources ${library}_generated)
  add_library(${library} STATIC ${generated})
  add_dependencies(${library} ${library}_generated)
  set_property(GLOBAL APPEND PROPERTY cairn_libraries ${library})
  target_link_libraries(${library} PUBLIC protobuf::libprotobuf)
  target_include_directories(${library} SYSTEM PUBLIC ${PROJECT_BINARY_DIR}/generated)
endfunction()

# The APIs that we serve.
cairn_messages(cairn_proto
  proto/cairn/backup.proto
  proto/cairn/monitor.proto
  proto/cairn/stores.proto
  proto/etcd/auth.proto
  proto/etcd/election.proto
  proto/etcd/kv.proto
  proto/etcd/lock.proto
  proto/etcd/rpc.proto
  proto/grpc/health.proto)

set_source_files_properties(${PROJECT_BINARY_DIR}/generated/proto/cairn/monitor.pb.cc
  PROPERTIES COMPILE_OPTIONS $<$<CONFIG:RelWithDebInfo>:-O1>)

# The records and commands of the store `files`.
cairn_messages(cairn_objects_proto
  proto/cairn/events.proto
  proto/cairn/ledger.proto
  proto/cairn/objects.proto)

cairn_messages(cairn_disks_proto proto/cairn/disks.proto)

# Those of jobs, in the same store.
cairn_messages(cairn_jobs_proto proto/cairn/jobs.proto)
target_link_libraries(cairn_jobs_proto PUBLIC cairn_objects_proto)

cairn_messages(cairn_blocks_proto proto/cairn/blocks.proto)

cairn_messages(cairn_raft_proto proto/cairn/raft.proto)
