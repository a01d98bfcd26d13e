cairn_library(replica
  SOURCES apply_queue.cc create.cc fair_turns.cc inputs.cc neighbours.cc peer_warnings.cc replica.cc throttle.cc
    write_window.cc commands/client_commands.cc commands/command_appender.cc commands/command_forwarder.cc
    commands/forward.cc commands/forwarded_commands.cc commands/pending_commands.cc commands/received_forwards.cc
    log/disk_watch.cc log/log_cutter.cc log/log_reads.cc log/lost_entries.cc log/lost_entry_frames.cc
    membership/conf_applier.cc membership/conf_proposer.cc membership/leadership_transfers.cc
    membership/logged_confs.cc membership/witness_changes.cc reads/linearizable_reads.cc reads/pending_queries.cc
    reads/pending_reads.cc reads/query_asker.cc reads/query_frames.cc reads/query_responder.cc
  DEPS cairn_raft cairn_wal cairn_transport cairn_env absl::btree)

cairn_test(replica_neighbours_test SOURCES fair_turns_test.cc neighbours_test.cc
  DEPS cairn_replica cairn_env_sim)
cairn_test(replica_test
  SOURCES batch_test.cc pending_test.cc replica_test.cc ticks_test.cc commands/forward_test.cc
    commands/log_room_test.cc commands/resend_test.cc log/damage_test.cc membership/membership_test.cc
    reads/query_test.cc
  DEPS cairn_replica)
