cairn_library(cli SOURCES command_line.cc old_stores.cc services.cc standalone_command.cc start_trial.cc
  DEPS cairn_data_node cairn_env_child cairn_env_posix cairn_operations cairn_services)
target_compile_definitions(cairn_cli PUBLIC CAIRN_VERSION="${PROJECT_VERSION}")
cairn_test(cli_test SOURCES address_test.cc command_line_test.cc flags_test.cc settings_test.cc
  start_trial_test.cc DEPS cairn_cli cairn_env_posix cairn_env_sim)

pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
# The binary: build/PRESET/cairn.
add_executable(cairn main.cc)
target_link_libraries(cairn PRIVATE cairn_cli cairn_server cairn_witness_process cairn_env_posix cairn_flags)
# Sanitizers need their own allocator.
if(NOT CAIRN_SANITIZE)
  target_link_libraries(cairn PRIVATE PkgConfig::JEMALLOC)
endif()
set_target_properties(cairn PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# The same program with one more format version, for upgrade tests (docs/operating/versions.md). Never
# installed.
add_executable(cairn-next main.cc)
target_compile_definitions(cairn-next PRIVATE CAIRN_FORMAT_VERSION=8)
target_link_libraries(cairn-next PRIVATE cairn_cli cairn_server cairn_witness_process cairn_env_posix cairn_flags)
if(NOT CAIRN_SANITIZE)
  target_link_libraries(cairn-next PRIVATE PkgConfig::JEMALLOC)
endif()
set_target_properties(cairn-next PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
