foreach(folder bolt state backup api config json wiring)
  add_subdirectory(${folder})
endforeach()
