foreach(folder bolt state backup restore api client config json members migration stores users wiring)
  add_subdirectory(${folder})
endforeach()
