foreach(folder frontend console router)
  add_subdirectory(${folder})
endforeach()

# Each has a library cairn_NAME_service, and a line in src/program/cli/services.cc.
add_library(cairn_services INTERFACE)
foreach(service objects etcd zookeeper s3 volumes sharding jobs mount primary)
  add_subdirectory(${service})
  target_link_libraries(cairn_services INTERFACE cairn_${service}_service)
endforeach()
