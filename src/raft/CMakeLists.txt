cairn_library(raft SOURCES
  applying.cc codec.cc conf.cc conf_history.cc core.cc early_appends.cc election.cc entries.cc entry_cache.cc
  invariants.cc log.cc raw_node.cc read_lease.cc reads.cc ready.cc rejoin.cc replication.cc roles.cc snapshots.cc
  step.cc transfer.cc witness.cc writes.cc conf_change/conf_change.cc quorum/quorum.cc tracker/inflights.cc
  tracker/progress.cc tracker/tracker.cc
  DEPS cairn_base)
if(NOT CAIRN_TESTS)
  return()
endif()

# Tests in other folders may use these too.
cairn_library(raft_testing SOURCES
  testing/cluster.cc testing/describe.cc testing/oracle.cc testing/script.cc testing/script_world.cc
  DEPS cairn_raft GTest::gtest)

cairn_test(raft_world_test BACKGROUND SOURCES world_test.cc DEPS cairn_raft_testing)
cairn_test(raft_test
  SOURCES codec_test.cc conf_change/conf_change_test.cc entries_test.cc log_test.cc quorum/quorum_test.cc
    raw_node_test.cc script_test.cc
  DEPS cairn_raft_testing cairn_raft)

find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(raft_bench EXCLUDE_FROM_ALL raft_bench.cc)
  target_link_libraries(raft_bench PRIVATE cairn_raft cairn_allocations cairn_flags benchmark::benchmark)
endif()
