# What cairn needs to run cairn-convert.
cairn_library(converter SOURCES channel.cc converter.cc DEPS cairn_env_child cairn_mvcc)
cairn_library(conversion SOURCES conversion.cc DEPS cairn_mvcc)

# Nothing else needs RocksDB.
find_package(RocksDB QUIET)
if(NOT RocksDB_FOUND)
  message(STATUS "RocksDB is not installed, so there is no target cairn-convert")
  return()
endif()

cairn_library(rocksdb_files SOURCES rocksdb_files.cc torn_manifest.cc DEPS cairn_conversion RocksDB::rocksdb-shared)
add_executable(cairn-convert main.cc)
target_link_libraries(cairn-convert PRIVATE cairn_converter cairn_rocksdb_files cairn_env_posix cairn_flags)
set_target_properties(cairn-convert PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

cairn_test(convert_test SOURCES rocksdb_files_test.cc DEPS cairn_converter cairn_rocksdb_files cairn_env_posix)
if(CAIRN_TESTS)
  add_dependencies(convert_test cairn-convert)
  set_property(TEST convert_test PROPERTY ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${PROJECT_BINARY_DIR})
endif()
