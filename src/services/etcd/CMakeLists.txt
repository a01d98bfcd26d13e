foreach(folder bolt state backup restore api config json wiring)
  add_subdirectory(${folder})
endforeach()
