foreach(folder etcd s3 zookeeper)
  add_subdirectory(${folder})
endforeach()
