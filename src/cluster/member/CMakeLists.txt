# One member of a cluster: everything but its front ends. The simulator runs it too.
cairn_library(member_parts
  SOURCES groups/catalog.cc snapshots/file_sets.cc groups/group_folders.cc group_state.cc snapshots/incoming_set.cc
    log_folder.cc repair/lost_log.cc member_log.cc snapshots/offered_snapshot.cc groups/open_queue.cc peer_addresses.cc
    reserve_file.cc repair/recheck.cc repair/scrubber.cc snapshots/snapshot_fetcher.cc
    snapshots/snapshot_link.cc snapshots/snapshot_search.cc snapshots/snapshot_source.cc snapshots/snapshots.cc
  DEPS cairn_snapshot cairn_background cairn_apply cairn_auth cairn_leader cairn_version cairn_membership cairn_placement
    cairn_bridge cairn_mvcc cairn_replica cairn_transport cairn_wal absl::strings)

cairn_library(member
  SOURCES cluster_duties.cc disk_room.cc groups/controller.cc repair/failure_handler.cc group_member.cc host.cc
    host_io.cc host_loop.cc groups/leader_spread.cc groups/local_groups.cc groups/map_follower.cc groups/mover.cc
    groups/store_admin.cc groups/urgent_groups.cc loops/loop_log.cc loops/loop_sender.cc
    format_gate.cc lineage_keeper.cc lineage_rules.cc rehearsal.cc store_handle.cc witness_keeper.cc
  DEPS cairn_member_parts cairn_witness)

cairn_library(service_store SOURCES service_store.cc DEPS cairn_member)

# The files of a real member.
cairn_library(member_files
  SOURCES snapshots/real_files_kind.cc
  DEPS cairn_member cairn_converter)

cairn_test(member_test BACKGROUND
  SOURCES disk_room_sim_test.cc repair/comparison_sim_test.cc snapshots/file_sets_test.cc
    repair/grown_sim_test.cc leadership_sim_test.cc leases_sim_test.cc repair/lone_damage_sim_test.cc
    repair/lost_log_test.cc repair/passing_failure_sim_test.cc repair/read_damage_sim_test.cc
    repair/scrubber_sim_test.cc snapshots/snapshots_sim_test.cc versions_sim_test.cc
  DEPS cairn_etcd_kind cairn_proto cairn_env_posix cairn_env_sim)

cairn_test(member_groups_test
  SOURCES groups/catalog_test.cc groups/founding_sim_test.cc groups/groups_sim_test.cc groups/open_queue_test.cc
    loops/loops_test.cc lineage_rules_test.cc lineage_sim_test.cc store_handle_test.cc
  DEPS cairn_service_store cairn_etcd_kind cairn_proto cairn_env_sim)
