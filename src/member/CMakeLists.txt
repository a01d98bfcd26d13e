# One member of a cluster: everything but its front ends. The simulator runs it too.
cairn_library(member_parts
  SOURCES catalog.cc file_sets.cc group_folders.cc group_state.cc incoming_set.cc log_folder.cc lost_log.cc
    member_log.cc offered_snapshot.cc open_queue.cc peer_book.cc rehearsal.cc scrubber.cc snapshot_fetcher.cc
    snapshot_link.cc snapshot_search.cc snapshot_source.cc snapshots.cc
  DEPS cairn_snapshot cairn_apply cairn_auth cairn_leader cairn_version cairn_membership cairn_placement
    cairn_mvcc cairn_replica cairn_transport cairn_wal absl::strings)

cairn_library(member
  SOURCES cluster_duties.cc controller.cc failure_handler.cc group_member.cc host.cc leader_spread.cc local_groups.cc
    map_follower.cc mover.cc store_admin.cc urgent_groups.cc witness_keeper.cc
  DEPS cairn_member_parts cairn_witness)

# The files of a real member.
cairn_library(member_rocksdb
  SOURCES rocksdb_files_kind.cc
  DEPS cairn_member cairn_mvcc_rocksdb)

cairn_test(member_test BACKGROUND
  SOURCES background_work_test.cc comparison_sim_test.cc file_sets_test.cc grown_sim_test.cc leadership_sim_test.cc
    leases_sim_test.cc lone_damage_sim_test.cc lost_log_test.cc read_damage_sim_test.cc scrubber_sim_test.cc
    snapshots_sim_test.cc versions_sim_test.cc
  DEPS cairn_etcd_kind cairn_proto cairn_env_posix cairn_env_sim)

cairn_test(member_groups_test
  SOURCES catalog_test.cc groups_sim_test.cc open_queue_test.cc
  DEPS cairn_etcd_kind cairn_proto cairn_env_sim)
