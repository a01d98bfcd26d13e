# For `./x run --cut`, beside the program. A sanitizer wants to be the first library.
if(NOT CAIRN_SANITIZE)
  add_library(cairn-cut MODULE cut_links.cc)
  target_link_libraries(cairn-cut PRIVATE ${CMAKE_DL_LIBS})
  set_target_properties(cairn-cut PROPERTIES CXX_VISIBILITY_PRESET default LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  add_dependencies(cairn cairn-cut)
endif()
