find_package(CLI11 REQUIRED)
find_package(fmt REQUIRED)

# cut_files.cc intercepts calls of the C library, so it must be part of the program itself. It
# cannot be combined with sanitizers, which intercept the same calls.
if(NOT CAIRN_SANITIZE)
  add_executable(store_power_cut store_power_cut.cc cut_files.cc)
  target_link_libraries(store_power_cut
    PRIVATE cairn_mvcc cairn_env_posix cairn_env_sim cairn_checked CLI11::CLI11 fmt::fmt)
  add_dependencies(cairn_units store_power_cut)
  add_test(NAME store_power_cut COMMAND store_power_cut)
  # Tests the test: it must detect a disk that does not sync, with any seed.
  add_test(NAME store_power_cut_lying_disk COMMAND store_power_cut --worlds 3 --lying-disk)
  set_tests_properties(store_power_cut store_power_cut_lying_disk PROPERTIES TIMEOUT 300 LABELS "unit;long")
endif()
