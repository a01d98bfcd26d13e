foreach(folder bolt state backup api json wiring)
  add_subdirectory(${folder})
endforeach()
