foreach(folder tree client machine backup api import admin wiring)
  add_subdirectory(${folder})
endforeach()
