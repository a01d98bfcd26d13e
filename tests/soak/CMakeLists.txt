find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)

add_executable(files-soak files_model.cc files_soak.cc)
target_link_libraries(files-soak PRIVATE cairn_mvcc cairn_env_posix cairn_checked CLI11::CLI11 fmt::fmt)
add_dependencies(cairn_units files-soak)
add_test(NAME files_soak COMMAND files-soak --seed 1 --seconds 20)
set_tests_properties(files_soak PROPERTIES TIMEOUT 300 LABELS "unit;long")
