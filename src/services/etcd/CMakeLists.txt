foreach(folder bolt state backup restore api config json migration wiring)
  add_subdirectory(${folder})
endforeach()
