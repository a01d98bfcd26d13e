# A change of the page compiles only this small file again.
file(GLOB page CONFIGURE_DEPENDS page/*.html page/*.css page/*.js page/*.svg
  ${PROJECT_SOURCE_DIR}/src/services/*/page/*.html ${PROJECT_SOURCE_DIR}/src/services/*/page/*.js)
file(GLOB_RECURSE manual CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/*.md)
list(APPEND page ${manual})
set(embedded ${PROJECT_BINARY_DIR}/generated/page_files.cc)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} "-DFILES=${page}" -DROOT=${PROJECT_SOURCE_DIR} -DOUTPUT=${embedded}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${page} embed.cmake
  VERBATIM)

# The report of the cluster, for `cairn status` and the status page.
cairn_library(monitor
  SOURCES background.cc contacts.cc diagnosis.cc history.cc journal.cc json.cc logs.cc monitor.cc objects.cc risk_log.cc
    risks.cc screen.cc service_rows.cc shards.cc site.cc stores.cc survey.cc words.cc
    causes.cc
  DEPS cairn_base cairn_proto cairn_raft_proto absl::strings)
target_sources(cairn_monitor PRIVATE ${embedded})

cairn_test(monitor_test SOURCES causes_test.cc
    background_test.cc logs_test.cc monitor_test.cc objects_test.cc risks_test.cc stores_test.cc
  DEPS cairn_monitor)
