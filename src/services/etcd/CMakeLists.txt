foreach(folder bolt state backup restore api client config json migration wiring)
  add_subdirectory(${folder})
endforeach()
