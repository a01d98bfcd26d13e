find_package(RocksDB REQUIRED)

# The store, over any SortedFiles; simulation links this alone.
cairn_library(mvcc
  SOURCES applied_point.cc changes.cc checkpoint.cc codec.cc files_home.cc flush.cc flushed_values.cc flusher.cc hash_scan.cc hidden_versions.cc increment.cc
    key_counts.cc key_table.cc key_walk.cc latest_ahead.cc latest_family.cc latest_from_versions.cc latest_rebuild.cc lookahead.cc memory.cc memory_budget.cc owned_records.cc
    prefetch.cc range_counts.cc reader.cc reclaimer.cc record_journal.cc scan.cc sealer.cc sim_files.cc store.cc system_records.cc txn.cc
    value_cache.cc upcoming_keys.cc warm_up.cc window.cc
    point_slab.cc watch_delivery.cc watch_hub.cc watch_index.cc watch_pass.cc
  DEPS cairn_base cairn_env absl::btree)
# The SortedFiles of a real member.
cairn_library(mvcc_rocksdb
  SOURCES manifest_guard.cc rocksdb_batch.cc rocksdb_families.cc rocksdb_files.cc rocksdb_merges.cc rocksdb_status.cc torn_manifest.cc unwaiting_reads.cc
    shared_folders.cc
  DEPS cairn_mvcc RocksDB::rocksdb-shared)

cairn_test(mvcc_test BACKGROUND
  SOURCES codec_test.cc files_home_test.cc flush_test.cc hidden_versions_test.cc key_counts_test.cc flushed_values_test.cc key_table_test.cc latest_ahead_test.cc latest_rebuild_test.cc long_entry_test.cc lookahead_test.cc reclaimer_test.cc record_journal_test.cc
    store_test.cc store_twin_test.cc upcoming_keys_test.cc value_cache_test.cc
  DEPS cairn_mvcc cairn_env_sim)
cairn_test(mvcc_watch_test BACKGROUND
  SOURCES linear_table_test.cc point_slab_test.cc watch_index_test.cc watch_hub_test.cc watch_twin_test.cc
  DEPS cairn_mvcc cairn_env_sim cairn_proto)
cairn_test(mvcc_files_test
  SOURCES increment_test.cc rocksdb_files_test.cc sorted_files_test.cc store_rocksdb_test.cc
  DEPS cairn_mvcc_rocksdb cairn_env_sim cairn_env_posix)
cairn_test(mvcc_sharing_test SOURCES memory_budget_test.cc rocksdb_commons_test.cc DEPS cairn_mvcc_rocksdb cairn_env_sim)
# A program of its own, because it replaces preadv2.
cairn_test(mvcc_unwaiting_reads_test SOURCES unwaiting_reads_test.cc DEPS cairn_mvcc_rocksdb)
cairn_test(mvcc_rocksdb_faults_test SOURCES rocksdb_faults_test.cc DEPS cairn_mvcc_rocksdb)

add_executable(mvcc_bench mvcc_bench.cc)
target_link_libraries(mvcc_bench PRIVATE cairn_mvcc_rocksdb cairn_env_posix cairn_flags)

# With the allocator of the product: it tells what a watch takes.
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(watch_bench watch_bench.cc)
target_link_libraries(watch_bench PRIVATE cairn_etcd_state cairn_mvcc_rocksdb cairn_env_posix cairn_flags ${JEMALLOC})
