# A change of the page compiles only this small file again.
file(GLOB page CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/services/*/page/* ${PROJECT_SOURCE_DIR}/src/operations/*/page/*
  ${PROJECT_SOURCE_DIR}/src/operations/users/*/page/*)
file(GLOB_RECURSE manual CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/*.md)
list(APPEND page ${manual})
set(embedded ${PROJECT_BINARY_DIR}/generated/page_files.cc)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} "-DFILES=${page}" -DROOT=${PROJECT_SOURCE_DIR} -DOUTPUT=${embedded}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${page} embed.cmake
  VERBATIM)

add_library(cairn_pages STATIC ${embedded})
target_link_libraries(cairn_pages PRIVATE cairn_flags)

# How a service adds calls to the console.
cairn_library(console SOURCES calls.cc DEPS cairn_service_store absl::strings)
