cairn_library(replica
  SOURCES apply_queue.cc client_commands.cc command_forwarder.cc conf_applier.cc conf_proposer.cc create.cc
    disk_watch.cc fair_turns.cc forward.cc forwarded_commands.cc inputs.cc leadership_transfers.cc
    linearizable_reads.cc log_cutter.cc log_reads.cc logged_confs.cc lost_entries.cc lost_entry_frames.cc
    neighbours.cc peer_warnings.cc pending_commands.cc pending_queries.cc pending_reads.cc query_asker.cc
    query_frames.cc query_responder.cc received_forwards.cc replica.cc throttle.cc witness_changes.cc
    write_window.cc
  DEPS cairn_raft cairn_wal cairn_transport cairn_env absl::btree)

cairn_test(replica_neighbours_test SOURCES fair_turns_test.cc neighbours_test.cc
  DEPS cairn_replica cairn_env_sim)
cairn_test(replica_test
  SOURCES damage_test.cc forward_test.cc log_room_test.cc membership_test.cc pending_test.cc query_test.cc
    replica_test.cc resend_test.cc ticks_test.cc
  DEPS cairn_replica)
