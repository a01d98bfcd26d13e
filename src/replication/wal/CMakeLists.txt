cairn_library(wal
  SOURCES disk_check.cc entry_reader.cc format.cc group_log.cc group_logs.cc record_builder.cc record_reader.cc recovery.cc
          reusable_segment.cc segment_files.cc segment_reader.cc segments.cc wal.cc wal_groups.cc wal_impl.cc write_queue.cc
  DEPS cairn_base cairn_env absl::any_invocable)

cairn_test(wal_test BACKGROUND
  SOURCES wal_check_test.cc wal_damage_test.cc wal_groups_test.cc wal_posix_test.cc wal_reuse_test.cc wal_sim_test.cc
          wal_start_test.cc wal_test.cc
  DEPS cairn_wal cairn_env_sim cairn_env_posix)

# Not a test: what a write costs on this machine's disk.
add_executable(wal_bench wal_bench.cc)
target_link_libraries(wal_bench PRIVATE cairn_wal cairn_env_posix cairn_flags)
