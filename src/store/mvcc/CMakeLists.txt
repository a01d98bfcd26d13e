# The store and its tables; simulation links this alone.
cairn_library(mvcc
  SOURCES applied_point.cc changes.cc files/change_journal.cc codec.cc files/files_home.cc files/flush.cc memory/flushed_values.cc files/flusher.cc hash_scan.cc files/hidden_versions.cc files/increment.cc
    key_counts.cc memory/key_table.cc key_walk.cc latest_ahead.cc files/latest_family.cc files/latest_from_versions.cc files/latest_rebuild.cc memory/lookahead.cc memory/memory.cc memory/memory_budget.cc owned_records.cc
    memory/prefetch.cc range_counts.cc reader.cc files/reclaimer.cc record_journal.cc scan.cc scan_ahead.cc files/sealer.cc store.cc system_records.cc txn.cc
    memory/empty_ranges.cc memory/value_cache.cc memory/upcoming_keys.cc memory/warm_up.cc memory/window.cc
    watch/point_slab.cc watch/watch_delivery.cc watch/watch_hub.cc watch/watch_index.cc watch/watch_pass.cc
    tables/block.cc tables/garbage_estimate.cc tables/table_cache.cc tables/cursors.cc tables/folder.cc tables/manifest.cc tables/merge.cc
    tables/merge_plan.cc tables/merges.cc tables/run_writer.cc tables/stored_file.cc tables/sweep.cc tables/table.cc tables/table_files.cc
  DEPS cairn_base cairn_env absl::btree absl::inlined_vector)

cairn_test(mvcc_test BACKGROUND
  SOURCES codec_test.cc files/files_home_test.cc files/flush_test.cc gaps_test.cc files/hidden_versions_test.cc key_counts_test.cc memory/flushed_values_test.cc memory/key_table_test.cc latest_ahead_test.cc files/latest_rebuild_test.cc long_entry_test.cc memory/lookahead_test.cc files/reclaimer_test.cc record_journal_test.cc
    scan_ahead_test.cc scan_progress_test.cc store_test.cc store_twin_test.cc memory/upcoming_keys_test.cc memory/value_cache_test.cc
  DEPS cairn_mvcc cairn_env_sim)
cairn_test(mvcc_watch_test BACKGROUND
  SOURCES watch/linear_table_test.cc watch/point_slab_test.cc watch/watch_index_test.cc watch/watch_hub_test.cc watch/watch_twin_test.cc
  DEPS cairn_mvcc cairn_env_sim cairn_proto)
cairn_test(mvcc_files_test
  SOURCES files/increment_test.cc files/sorted_files_test.cc store_on_disk_test.cc
  DEPS cairn_mvcc cairn_env_sim cairn_env_posix)
cairn_test(mvcc_tables_test BACKGROUND
  SOURCES tables/block_test.cc tables/faults_test.cc tables/table_files_test.cc
  DEPS cairn_conversion cairn_env_sim)
cairn_test(mvcc_deleted_test SOURCES deleted_data_test.cc DEPS cairn_mvcc cairn_env_sim)
cairn_test(mvcc_sharing_test SOURCES memory/memory_budget_test.cc DEPS cairn_mvcc cairn_env_sim)

add_executable(mvcc_bench mvcc_bench.cc)
target_link_libraries(mvcc_bench PRIVATE cairn_mvcc cairn_env_posix cairn_flags)

# With the allocator of the product: it tells what a watch takes.
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(watch_bench watch/watch_bench.cc)
target_link_libraries(watch_bench PRIVATE cairn_etcd_state cairn_mvcc cairn_env_posix cairn_flags ${JEMALLOC})
