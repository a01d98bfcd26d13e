foreach(folder frontend console objects members stores users router setup s3_import)
  add_subdirectory(${folder})
endforeach()

# Each has a library cairn_NAME_service, and a line in src/program/cli/services.cc.
add_library(cairn_services INTERFACE)
target_link_libraries(cairn_services INTERFACE cairn_members cairn_stores cairn_users cairn_setup cairn_s3_import)
foreach(service etcd zookeeper s3 volumes sharding jobs mount primary backup pki account signon)
  add_subdirectory(${service})
  target_link_libraries(cairn_services INTERFACE cairn_${service}_service)
endforeach()
