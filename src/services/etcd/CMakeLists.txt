foreach(folder bolt state backup restore api client config json migration stores users wiring)
  add_subdirectory(${folder})
endforeach()
